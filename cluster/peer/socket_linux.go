package peer

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// limitSilence ends a connection if sent bytes are not acknowledged for so
// long. Keepalive alone does not work while data is unacknowledged. 0 removes
// the limit.
func limitSilence(conn *net.TCPConn, limit time.Duration) error {
	return setOption(conn, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
}

// resendSteadily has the system send lost bytes again every 200 ms or so, up to
// six times, instead of waiting twice as long each time. It does so while few
// packets are on their way, as when publishers wait for an answer. It has no
// effect under BBR: Linux takes no such connection for a thin one.
func resendSteadily(conn *net.TCPConn) error {
	return setOption(conn, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
}

func setOption(conn *net.TCPConn, option, value int) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, value)
	})
	if err != nil {
		return err
	}
	return failed
}

// quiet returns a connection whose reads and writes do not notify the Go scheduler. They never block, and an ordinary
// system call wakes the runtime's monitor thread, which costs more than a small message.
func quiet(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	return &quietConn{TCPConn: tcp, in: newDirection("read", unix.SYS_RECVFROM, raw.Read), out: newDirection("write", unix.SYS_SENDTO, raw.Write)}
}

type quietConn struct {
	*net.TCPConn
	in, out *direction
}

// NetConn returns the socket, as that of [tls.Conn] does.
func (c *quietConn) NetConn() net.Conn { return c.TCPConn }

func (c *quietConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	n, err := c.in.transfer(b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (c *quietConn) Write(b []byte) (total int, err error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	for n := 0; total < len(b) && err == nil; total += n {
		n, err = c.out.transfer(b[total:])
	}
	return total, err
}

// direction makes the system calls of one direction of a socket, without allocating.
type direction struct {
	name string
	wait func(try func(fd uintptr) bool) error // calls try whenever the socket is ready, until it returns true
	try  func(fd uintptr) bool

	mu    sync.Mutex // guards what follows
	buf   []byte
	n     uintptr
	errno unix.Errno
}

func newDirection(name string, call uintptr, wait func(func(uintptr) bool) error) *direction {
	d := &direction{name: name, wait: wait}
	d.try = func(fd uintptr) bool {
		for d.errno = unix.EINTR; d.errno == unix.EINTR; {
			d.n, _, d.errno = unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(&d.buf[0])), uintptr(len(d.buf)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
		}
		return d.errno != unix.EAGAIN
	}
	return d
}

// transfer reads or writes once. d.mu is held.
func (d *direction) transfer(b []byte) (int, error) {
	d.buf = b
	err := d.wait(d.try)
	switch d.buf = nil; {
	case err != nil:
		return 0, err
	case d.errno != 0:
		return 0, os.NewSyscallError(d.name, d.errno)
	}
	return int(d.n), nil
}
