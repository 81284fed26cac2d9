package loop

import (
	"time"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/protocol"
)

// ErrUnverifiedDropped returns the error for input that [Memory.Unverified] has dropped. It fits into a close frame.
func ErrUnverifiedDropped() *protocol.Error {
	return protocol.Overloaded.Errorf("too much unfinished input from unverified senders; nothing was stored, retry later")
}

// ReceivingUnverified is [Conn.Receiving] for a sender who is not known yet. The message must be complete within the
// timeout, and is aborted when it is the oldest in the full pool.
func (c *Conn) ReceivingUnverified(bytes int, timeout time.Duration) {
	c.Receiving(bytes, timeout)
	r := &c.loop.reclaimer
	m, ok := r.messages[c]
	if !ok || m.hold != nil {
		return
	}
	var hold *admission.Hold
	l, id := c.loop, c.id
	hold = c.Memory().Unverified.Hold(func() {
		l.PostFor(id, func() {
			if r.messages[c].hold == hold { // otherwise the message was completed meanwhile
				r.abort(c, ErrUnverifiedDropped())
			}
		})
	})
	m.hold = hold
	r.messages[c] = m
}

// chargeUnverified charges the buffers that remain after input was handled.
func (c *Conn) chargeUnverified() {
	bytes := int(c.retained)
	if c.received != nil {
		bytes += cap(c.received.B)
	}
	if bytes == 0 {
		return
	}
	if hold := c.loop.reclaimer.messages[c].hold; hold != nil {
		hold.Resize(bytes)
	}
}

// clientClosed tells a job that waits for a turn that its client has closed the connection, or its side of it.
func (c *Conn) clientClosed() {
	if client := c.loop.clients[c.id]; client != nil {
		client.Closed.Store(true)
	}
}
