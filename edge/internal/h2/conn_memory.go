package h2

import "github.com/pushd/pushd/edge/internal/loop"

// A connection may be a proxy's, with the requests of many users. So while the node sheds load, it answers only for what
// waits for its client, and not for the time that the node takes. Publishes, pulls, polls and token checks have limits of
// their own. Other handlers have none, so an overdrawn node counts those too.

// holdings is the memory of a connection's streams, in bytes.
type holdings struct {
	unsent     int // responses that the client has not taken
	unfinished int // requests whose body the client has not completed
}

func (c *conn) holdings() (h holdings) {
	for _, s := range c.streams {
		if s.raw != nil && s.raw.Backlog() > 0 {
			h.unsent += streamBytes + s.raw.OwnBacklog()
		}
		if !s.requestEnded() {
			h.unfinished += int(s.charged)
		}
	}
	return h
}

// rejects reports whether the streams hold too much for the node's present memory pressure, and counts that. Unfinished
// requests count only against another one.
func (c *conn) rejects(unfinished bool) bool {
	m := c.server.memory
	if m.Pressure() < loop.Shedding {
		return false
	}
	h := c.holdings()
	held, limit := h.unsent, sheddingBytes
	if unfinished {
		held += h.unfinished
	}
	if m.Overdrawn() {
		held, limit = h.unsent+h.unfinished+int(c.jobs)*jobBytes, loop.Allowance
	}
	if held <= limit {
		return false
	}
	m.CountRejection()
	return true
}
