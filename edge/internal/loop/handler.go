package loop

import (
	"time"

	"github.com/pushd/pushd/edge/netpoll"
)

// Handler is the protocol that a connection currently speaks.
type Handler interface {
	// Consume handles the start of b and returns how many bytes it has used. It returns 0
	// if it needs more, or if it has paused the connection. It must not keep b.
	Consume(b []byte) int
	// Handle handles everything else that happens to the connection.
	Handle(Event)
}

// Event is something other than input that happens to a connection.
type Event uint8

// The events of a connection.
const (
	EOF      Event = iota // the client has closed its sending side; the handler must close or pause
	Deadline              // see [Conn.ExpireAfter]
	Alarm                 // see [Conn.SetAlarm]
	Blocked               // the socket is full, and a backlog has begun
	Flushed               // the socket has accepted the whole backlog
	Released              // the connection is closed or has another handler; the handler must not use it
)

// lingering discards input until the client closes its side.
type lingering struct {
	conn  *Conn
	stall func() time.Duration // see [Conn.LingerWhileSending]; may be nil
}

func (lingering) Consume(b []byte) int { return len(b) }

func (h lingering) Handle(e Event) {
	switch c := h.conn; {
	case e == EOF && c.backlog != nil:
		c.Pause()
	case e == Deadline && h.stall != nil && c.Sending(h.stall()):
		c.ExpireAfter(netpoll.CloseTimeout)
	case e == EOF, e == Deadline:
		c.Close()
	case e == Flushed:
		c.Leave()
		c.ExpireAfter(netpoll.CloseTimeout)
		c.closeWrite()
	}
}
