package h2

import (
	"slices"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/limits"
)

// open begins the stream of a request.
func (c *conn) open(h *head) error {
	if c.ending == warned && c.server.now()-c.since > goAwayTimeout { // a backlog has replaced that deadline
		c.stopAccepting()
	}
	id := h.StreamID
	switch {
	case h.dependency == id:
		return streamError(id, http2.ErrCodeProtocol)
	case c.ending >= refusing, c.isFull():
		c.reset(id, http2.ErrCodeRefusedStream)
		return c.spend(1) // no fault of the client, which may not have the node's settings yet
	}
	r, length, err := parseRequest(h, &c.server.names)
	if err == errMalformed {
		return malformed(id)
	}
	s := newStream(c, h, r, length)
	c.streams, c.servedID, c.work = append(c.streams, s), id, c.work+requestWork
	c.server.arrivals = append(c.server.arrivals, arrival{s, r, err})
	c.rearm()
	return nil
}

// isIdle reports whether a stream has never been opened. The node opens none, so that is true of all even ones.
func (c *conn) isIdle(id uint32) bool { return id > c.lastID || id%2 == 0 }

// find returns nil unless the stream is open.
func (c *conn) find(id uint32) *stream {
	if i := slices.IndexFunc(c.streams, func(s *stream) bool { return s.id == id }); i >= 0 {
		return c.streams[i]
	}
	return nil
}

// reset sends RST_STREAM, and ends the stream if it is open.
func (c *conn) reset(id uint32, code http2.ErrCode) {
	_ = c.frames().WriteRSTStream(id, code)
	if len(c.resetIDs) == maxResetIDs {
		c.forgotID = max(c.forgotID, c.resetIDs[0])
		c.resetIDs = slices.Delete(c.resetIDs, 0, 1)
	}
	c.resetIDs = append(c.resetIDs, id)
	if s := c.find(id); s != nil {
		s.end()
	}
}

// mayBeReset reports whether the node may have reset a stream, which the client need not have seen yet (RFC 9113 §5.1).
func (c *conn) mayBeReset(id uint32) bool {
	return id <= c.forgotID && c.find(id) == nil || slices.Contains(c.resetIDs, id)
}

func (c *conn) remove(s *stream) {
	i := slices.Index(c.streams, s)
	c.streams = slices.Delete(c.streams, i, i+1)
	if len(c.streams) == 0 && c.ending != warned {
		c.since = c.server.now()
		c.rearm()
	}
}

// moveToBack makes a stream the last to write when there is room again.
func (c *conn) moveToBack(s *stream) {
	if last := len(c.streams) - 1; c.streams[last] != s {
		i := slices.Index(c.streams, s)
		copy(c.streams[i:], c.streams[i+1:])
		c.streams[last] = s
	}
}

func (c *conn) wakeWriters() {
	for _, s := range c.streams {
		s.notify()
	}
}

// othersWait reports whether another stream has data, and room for it in its own window.
func (c *conn) othersWait(s *stream) bool {
	return slices.ContainsFunc(c.streams, func(other *stream) bool {
		return other != s && other.wantsWrite && (!other.responding || other.window > 0)
	})
}

// isFull reports whether the connection has as many streams as it may, and counts that.
func (c *conn) isFull() bool {
	if len(c.streams) < maxStreams && c.live < maxLiveStreams {
		return false
	}
	c.server.options.Metrics.ExcessStreams.Add(1)
	return true
}

// streamClient returns the client of a new stream. Only one behind a proxy has state of its own.
func (c *conn) streamClient() *limits.Client {
	if c.client == nil {
		c.client = &limits.Client{Stream: true, Addr: c.raw.Addr()}
		if of := c.raw.Client; of != nil {
			c.client.Key, c.client.ViaProxy, c.client.Remote = of.Key, of.ViaProxy, of.Remote
		}
	}
	if c.client.ViaProxy {
		return new(*c.client)
	}
	return c.client
}
