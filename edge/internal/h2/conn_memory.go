package h2

import (
	"time"

	"github.com/pushd/pushd/edge/internal/loop"
)

// A connection may be a proxy's, with the requests of many users. So each kind of memory limits only the streams that
// would add to it, and only while the client makes no progress with that kind. An overdrawn node cannot wait for that.

// exceeds reports whether bytes that wait for the client are too many for the node's memory, and counts that. The client
// last made progress with them at an uptime.
func (c *conn) exceeds(bytes func() int, progressAt time.Duration) bool {
	m, limit := c.server.memory, sheddingBytes
	switch {
	case m.Overdrawn():
		limit = loop.Allowance
	case m.Pressure() < loop.Shedding, c.server.now()-progressAt < progressWithin:
		return false
	}
	if bytes() <= limit {
		return false
	}
	m.CountRejection()
	return true
}

// hasTooMuchUnsent reports whether another response must not wait for the client.
func (c *conn) hasTooMuchUnsent() bool { return c.exceeds(c.unsentBytes, c.progressAt) }

func (c *conn) unsentBytes() (bytes int) {
	for _, s := range c.streams {
		if s.raw != nil && s.raw.Backlog() > 0 {
			bytes += streamBytes + s.raw.OwnBacklog()
		}
	}
	return bytes
}

// hasTooMuchUnfinished reports whether another request must not wait for its body.
func (c *conn) hasTooMuchUnfinished() bool { return c.exceeds(c.unfinishedBytes, c.receivedAt) }

func (c *conn) unfinishedBytes() (bytes int) {
	for _, s := range c.streams {
		if !s.requestEnded() {
			bytes += int(s.charged)
		}
	}
	return bytes
}

// hasTooManyGets reports whether another GET must not start. Those that run wait for the node, so they count only once it
// is overdrawn. Publishes, pulls and token checks have limits of their own.
func (c *conn) hasTooManyGets() bool {
	return c.exceeds(func() int { return int(c.getJobs) * jobBytes }, c.server.now())
}

// lacksMemory reports whether a request that is about to start must be refused.
func (s *stream) lacksMemory() bool {
	c := s.conn
	return c.live > 1 && (!s.requestEnded() && c.hasTooMuchUnfinished() || s.isGet && c.hasTooManyGets())
}
