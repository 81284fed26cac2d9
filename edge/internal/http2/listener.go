package http2

import (
	"net"
	"sync"
)

// Listener is a net.Listener that returns the connections given to it.
type Listener struct {
	conns chan net.Conn

	once   sync.Once
	closed chan struct{}
}

// NewListener returns a listener that holds up to room waiting connections.
func NewListener(room int) *Listener {
	return &Listener{conns: make(chan net.Conn, room), closed: make(chan struct{})}
}

// Give adds a connection. It returns false if there is no room.
func (h *Listener) Give(c net.Conn) bool {
	select {
	case h.conns <- c:
		return true
	default:
		return false
	}
}

func (h *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-h.conns:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *Listener) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *Listener) Addr() net.Addr { return &net.TCPAddr{} }

// PrefixedConn is a connection whose first bytes, Prefix, were read already.
type PrefixedConn struct {
	net.Conn
	Prefix []byte
}

func (c *PrefixedConn) Read(b []byte) (int, error) {
	if len(c.Prefix) > 0 {
		n := copy(b, c.Prefix)
		c.Prefix = c.Prefix[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}
