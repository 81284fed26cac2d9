package netpoll

import "net"

// Tune sets the socket options of a connection that Go has accepted, which overwrites some of the
// listener's.
func Tune(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { setOptions(int(fd)) }) // fails only if it is closed
		}
	}
}
