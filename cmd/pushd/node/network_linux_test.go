package node

import (
	"net"
	"syscall"
	"testing"
)

func TestListenersArePlainTCP(t *testing.T) {
	l, err := listen("127.0.0.1:0", "client-addr")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	raw, _ := l.(*net.TCPListener).SyscallConn()
	got := 0
	_ = raw.Control(func(fd uintptr) { got, err = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_PROTOCOL) })
	if got != syscall.IPPROTO_TCP {
		t.Errorf("got protocol %d, %v, want TCP", got, err)
	}
}

// flakyListener fails once as accept(2) does for a pending connection, and is closed afterwards.
type flakyListener struct {
	net.Listener
	failed bool
}

func (l *flakyListener) Accept() (net.Conn, error) {
	if l.failed {
		return nil, net.ErrClosed
	}
	l.failed = true
	return nil, &net.OpError{Op: "accept", Err: syscall.EPROTO}
}

func TestTheHealthPortOutlivesAFailedConnection(t *testing.T) {
	if _, err := (probeListener{new(flakyListener)}).Accept(); err != net.ErrClosed {
		t.Errorf("got %v, want the result of the next accept", err)
	}
}
