package h2

import (
	"errors"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/protocol"
)

// conn is the [loop.Handler] of an HTTP/2 connection.
type conn struct {
	server  *Server
	raw     *loop.Conn // must not be used once ending is closed
	decoder *hpack.Decoder
	client  *limits.Client // of its streams; nil before the first

	streams  []*stream // the open ones; the one that has not written for longest is first
	resetIDs []uint32  // the last streams that the node has reset
	live     int32     // streams that are open, or still have a connection or a job
	charged  int       // bytes of those
	lastID   uint32    // the highest stream that the client has opened
	servedID uint32    // the highest one that the node has accepted

	inflow        inflow
	window        int32 // bytes that the client accepts
	initialWindow int32 // the same for a new stream

	credit  credit
	work    int32         // since the last yield; see workPerTurn
	replies int32         // bytes that were added to the present backlog
	since   time.Duration // the uptime at which the present wait began; see rearm

	greeting greeting
	ending   ending
	partial  bool // the start of a frame is buffered
	holds    bool // a drain waits for it
}

// greeting is how much of its preface the client has sent (RFC 9113 §3.4).
type greeting uint8

const (
	awaitsPreface greeting = iota
	awaitsSettings
	greeted
)

// Consume implements [loop.Handler].
func (c *conn) Consume(b []byte) int {
	if c.work >= workPerTurn {
		c.yield()
		return 0
	}
	n, err := c.measure(b)
	if c.trackPartial(b, n == 0 && err == nil); c.partial {
		return 0
	}
	if err == nil {
		c.work += frameWork
		err = c.receive(b[:n])
	}
	if e, ok := errors.AsType[http2.StreamError](err); ok {
		err = c.streamFailed(e)
	}
	if code, ok := errors.AsType[http2.ConnectionError](err); ok {
		c.fail(http2.ErrCode(code))
		return len(b)
	}
	c.server.output.flushIfFull()
	return n
}

// yield leaves the rest of the input for a later task, so that other connections do not wait too long.
func (c *conn) yield() {
	c.work = 0
	c.raw.Pause()
	if c.ending != closed {
		c.raw.Loop().PostFor(c.raw.ID(), c.raw.Unpause)
	}
}

// measure returns the length of the preface, frame or header block at the start of b, 0 if it is incomplete.
func (c *conn) measure(b []byte) (int, error) {
	if c.greeting != awaitsPreface {
		return measure(b)
	}
	switch n := min(len(b), len(http2.ClientPreface)); {
	case string(b[:n]) != http2.ClientPreface[:n]:
		return 0, errProtocol
	case n == len(http2.ClientPreface):
		return n, nil
	}
	return 0, nil
}

// trackPartial limits the time and memory of an incomplete frame.
func (c *conn) trackPartial(b []byte, partial bool) {
	switch o := &c.server.options; {
	case partial && (len(b) < frameHeaderBytes || frameType(b) != http2.FrameData):
		c.raw.ReceivingUnverified(len(b), o.HeadTimeout)
	case partial:
		c.raw.ReceivingUnverified(len(b), o.BodyTimeout)
	case c.partial:
		c.raw.Receiving(0, 0)
	}
	c.partial = partial
}

// AbortInput implements [loop.Aborter].
func (c *conn) AbortInput(reason *protocol.Error) {
	if reason == nil {
		c.server.options.Metrics.Reached.Add(limits.Handshake)
	}
	c.close(http2.ErrCodeEnhanceYourCalm)
}

// Handle implements [loop.Handler].
func (c *conn) Handle(e loop.Event) {
	switch e {
	case loop.EOF:
		c.close(http2.ErrCodeNo)
	case loop.Blocked:
		c.replies = 0
		c.raw.ExpireAfter(c.patience())
	case loop.Flushed:
		if c.finished() {
			c.since = c.server.now()
		}
		c.rearm()
		c.wakeWriters()
	case loop.Deadline:
		c.expired()
	case loop.Released:
		c.release()
	}
}

// spend returns an error if the client has used up its credit.
func (c *conn) spend(points int64) error {
	if !c.credit.spend(points, c.server.now()) {
		return errExcessive
	}
	return nil
}

// frames returns the framer that writes to this connection.
func (c *conn) frames() *http2.Framer { return c.server.output.framerOf(c) }

// send writes frames to the socket. Only control frames are added to a backlog, so a client that provokes many
// and reads none loses its connection.
func (c *conn) send(frames []byte) {
	if c.ending != closed {
		c.raw.Flush() // a cork would hide a full socket from the streams
	}
	if c.ending == closed {
		return
	}
	if c.raw.Backlog() > 0 {
		if c.replies += int32(len(frames)); c.replies > maxUnreadReplies {
			c.server.options.Metrics.Floods.Add(1)
			c.raw.Close()
			return
		}
	}
	c.raw.Send(frames)
}

// refund gives bytes of DATA frames back to the connection's window.
func (c *conn) refund(n int) {
	if increment := c.inflow.refund(n); increment > 0 && c.ending != closed {
		_ = c.frames().WriteWindowUpdate(0, increment)
	}
}
