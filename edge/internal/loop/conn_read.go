package loop

import (
	"sync"

	"github.com/pushd/pushd/edge/netpoll"
)

// Receive reads from the socket and handles the data.
func (c *Conn) Receive() {
	l := c.loop
	n, err := c.read(l.buf)
	switch {
	case err == netpoll.ErrWouldBlock:
		return
	case err == nil && n == 0:
		if !c.IsStream() {
			c.clientClosed()
		}
		c.handler.Handle(EOF)
		return
	case err != nil:
		c.Close()
		return
	}
	b := l.buf[:n]
	if c.received != nil {
		c.Memory().appendInput(c.received, b)
		b = c.received.B
	}
	c.input(b)
}

// input handles received bytes and keeps an incomplete rest. It sends all answers
// in one write.
func (c *Conn) input(b []byte) {
	var rest []byte
	c.Cork(func() { rest = c.consume(b) })
	if !c.Closed() {
		c.keepRest(rest)
		c.chargeUnverified()
	}
}

// consume passes b to the handlers until the connection is paused, and returns the rest.
func (c *Conn) consume(b []byte) (rest []byte) {
	for len(b) > 0 && !c.paused && !c.Closed() {
		n := c.handler.Consume(b)
		if n == 0 {
			break
		}
		b = b[n:]
	}
	return b
}

// inputs are separate from other buffers, which may be large: a connection can keep one for long.
var inputs = sync.Pool{New: func() any { return new(Buffer) }}

// keepRest stores an incomplete frame or request.
func (c *Conn) keepRest(rest []byte) {
	old := c.received
	if old != nil && len(rest) > 0 && cap(old.B) <= max(maxPooledInput, 4*len(rest)) {
		old.B = old.B[:copy(old.B, rest)]
		return
	}
	if c.received = nil; len(rest) > 0 {
		c.received = inputs.Get().(*Buffer)
		c.Memory().Add(cap(c.received.B))
		c.Memory().appendInput(c.received, rest)
	}
	if old != nil {
		c.Memory().Add(-cap(old.B))
		if old.B = old.B[:0]; cap(old.B) <= maxPooledInput {
			inputs.Put(old)
		}
	}
}

// appendInput doubles the buffer if necessary. append would copy a large message many times.
func (m *Memory) appendInput(in *Buffer, b []byte) {
	if need := len(in.B) + len(b); need > cap(in.B) {
		size := max(need, 2*cap(in.B))
		m.Add(size - cap(in.B))
		in.B = append(make([]byte, 0, size), in.B...)
	}
	in.B = append(in.B, b...)
}

// HasInput reports whether there is input that the handler has not consumed.
func (c *Conn) HasInput() bool { return c.received != nil }

// updateInterest tells the poller which events of the socket the loop needs.
func (c *Conn) updateInterest() {
	if c.Closed() {
		return
	}
	if c.IsStream() {
		c.stream().Watch(!c.paused, c.backlog != nil)
		return
	}
	if err := c.loop.poll.SetInterest(c.fd, c.id.key(), !c.paused, c.backlog != nil); err != nil {
		c.loop.group.options.Log.Error("a socket can't be watched", "err", err)
		c.Close()
	}
}

// Paused reports whether the loop has stopped reading from the socket.
func (c *Conn) Paused() bool { return c.paused }

// Pause stops reading from the socket, because earlier requests must be finished
// first.
func (c *Conn) Pause() {
	if !c.paused && !c.Closed() {
		c.paused = true
		c.updateInterest()
	}
}

// Unpause handles the buffered input and reads from the socket again. It does nothing
// while the backlog is large: the handler calls it again at [Flushed].
func (c *Conn) Unpause() {
	if c.paused && c.Backlog() <= maxReplyBytes {
		c.Continue(func() {})
	}
}

// Continue unpauses the connection and runs f before it handles the buffered input. f may
// pause it again.
func (c *Conn) Continue(f func()) {
	c.paused = false
	if c.updateInterest(); c.Closed() {
		return
	}
	f()
	if c.received != nil {
		c.input(c.received.B)
	}
}
