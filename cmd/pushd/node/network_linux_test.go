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
