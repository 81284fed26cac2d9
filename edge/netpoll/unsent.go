//go:build linux || darwin

package netpoll

import "golang.org/x/sys/unix"

// limitUnsent keeps a socket's send queue small, so that a backlog waits in the loop, where other events can pass it.
func limitUnsent(fd int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) // Unix sockets lack it
}
