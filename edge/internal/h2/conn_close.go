package h2

import (
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/edge/netpoll"
	"github.com/pushd/pushd/protocol"
)

// ending is how far a connection is on its way to being closed (RFC 9113 §6.8).
type ending uint8

const (
	serving  ending = iota
	warned          // the first GOAWAY is sent; requests that were on their way are still served
	refusing        // the last one is sent
	closed          // the connection has another handler, or none
)

// Drain ends an HTTP/2 connection gracefully, and makes [loop.Group.WaitIdle] wait for that. It ignores other connections.
func Drain(raw *loop.Conn) {
	c, ok := raw.Handler().(*conn)
	if !ok || c.holds {
		return
	}
	c.holds = true
	raw.Loop().Hold()
	c.warn()
	if raw.Backlog() > 0 {
		raw.ExpireAfter(c.patience())
	}
}

// Warn tells the client of an HTTP/2 connection to send no more requests. It ignores other connections.
func Warn(raw *loop.Conn) {
	if c, ok := raw.Handler().(*conn); ok {
		c.warn()
	}
}

// Abandon tells the client of an HTTP/2 connection which requests it can safely retry, before the loop stops. It
// returns false for other connections.
func Abandon(raw *loop.Conn) bool {
	c, ok := raw.Handler().(*conn)
	if ok {
		c.stopAccepting()
	}
	return ok
}

// CloseIfIdle closes an HTTP/2 connection that has had no stream for a duration.
func CloseIfIdle(raw *loop.Conn, d time.Duration) {
	if c, ok := raw.Handler().(*conn); ok && len(c.streams) == 0 && raw.Backlog() == 0 && c.server.now()-c.since >= d {
		c.goAway(http2.ErrCodeNo)
		if c.ending != closed {
			raw.Close() // lingering would keep its place taken
		}
	}
}

// warn tells the client to send no more requests.
func (c *conn) warn() {
	if c.ending != serving {
		return
	}
	_ = c.frames().WriteGoAway(maxStreamID, http2.ErrCodeNo, nil)
	c.ending, c.since = warned, c.server.now()
	c.rearm()
}

// stopAccepting tells the client which of its requests are served.
func (c *conn) stopAccepting() {
	if c.ending >= refusing {
		return
	}
	_ = c.frames().WriteGoAway(c.servedID, http2.ErrCodeNo, nil)
	c.ending, c.since = refusing, c.server.now()
	c.rearm()
}

// finished reports whether the connection only waits for the client to close it.
func (c *conn) finished() bool { return c.ending == refusing && len(c.streams) == 0 }

// fail ends the connection after an error of the client.
func (c *conn) fail(code http2.ErrCode) {
	if code == http2.ErrCodeEnhanceYourCalm {
		c.countFlood()
	}
	c.blame(protocol.ClosedProtocolError)
	c.close(code)
}

// blame records why the node is about to end the streams.
func (c *conn) blame(reason protocol.CloseReason) {
	for _, s := range c.streams {
		if s.raw != nil {
			s.raw.UserDisconnected(reason)
		}
	}
}

// close ends the connection and its streams.
func (c *conn) close(code http2.ErrCode) {
	if c.goAway(code); c.ending != closed {
		c.raw.Linger()
	}
}

func (c *conn) goAway(code http2.ErrCode) {
	if c.ending < refusing || code != http2.ErrCodeNo {
		_ = c.frames().WriteGoAway(c.servedID, code, nil)
	}
	c.server.Flush()
}

// rearm sets the deadline of a connection without a backlog. Streams have their own.
func (c *conn) rearm() {
	if c.ending == closed || c.raw.Backlog() > 0 {
		return
	}
	limit := c.server.options.IdleTimeout
	switch {
	case c.finished() && c.server.options.IsDraining(): // the kernel may still be sending, and would stop if input followed the close
		limit = max(goAwayTimeout, c.progressAt+netpoll.CloseTimeout-c.since)
	case c.ending == warned, c.finished():
		limit = goAwayTimeout
	case c.greeting != greeted:
		limit = c.server.options.HeadTimeout
	case len(c.streams) > 0:
		c.raw.ExpireAfter(0)
		return
	}
	c.raw.ExpireAfter(max(c.since+limit-c.server.now(), time.Nanosecond))
}

// patience returns the time between two checks of a backlog.
func (c *conn) patience() time.Duration {
	if c.holds {
		return netpoll.CloseTimeout
	}
	return c.server.options.StallTimeout
}

func (c *conn) expired() {
	switch o := &c.server.options; {
	case c.raw.Sending(o.StallTimeout) && (!c.holds || len(c.streams) > 0): // a drain does not wait for slow downloads
		c.raw.ExpireAfter(c.patience())
	case c.raw.Backlog() > 0:
		o.Metrics.Reached.Add(limits.Stall)
		c.blame(protocol.ClosedTooSlow)
		c.raw.Close()
	case c.ending == warned:
		c.stopAccepting()
	case c.finished() && c.holds:
		c.raw.Close()
	case c.greeting != greeted:
		o.Metrics.Reached.Add(limits.Handshake)
		c.raw.Close()
	default:
		c.close(http2.ErrCodeNo)
	}
}

// release frees a connection that is closed or lingers.
func (c *conn) release() {
	c.ending = closed
	for len(c.streams) > 0 {
		c.streams[len(c.streams)-1].end()
	}
	c.server.memory.AddConnection(-connBytes)
	if c.holds {
		c.server.options.Loop.Unhold()
	}
}
