package netpoll

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// HaveEpoll says that [NewEpoll] works on this system.
const HaveEpoll = true

// wakeKey is the key of the poller's own eventfd. No connection has it.
const wakeKey = ^uint64(0)

// epoll is a level-triggered epoll: it reports a socket again until all data is read, so
// no data can be missed. Its descriptor is registered with Go's own poller, so only a
// goroutine waits for events. A thread that blocks in epoll_wait would need twice the CPU
// time at low traffic.
type epoll struct {
	file    *os.File
	raw     syscall.RawConn
	fd      int
	eventFD int
	ready   [256]unix.EpollEvent
	until   time.Time // read deadline of file
	busy    int       // calls of ask since the loop last slept

	tls       []*tlsTransport // by descriptor; nil for sockets without TLS
	unread    []*tlsTransport // TLS may have decrypted data for them, which epoll does not report
	encrypted []byte          // what TLS has written and flush will send; empty between two calls of the poller
	plain     []byte          // collects small buffers for one TLS record
	vector    [1][]byte       // used by flush
	unsent    int             // encrypted bytes that sockets have not accepted
}

// NewEpoll returns a poller for sockets.
func NewEpoll() (Poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil { // otherwise Go's poller does not accept it
		_ = unix.Close(fd)
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	p := &epoll{file: os.NewFile(uintptr(fd), "epoll"), fd: fd, eventFD: -1}
	if p.raw, err = p.file.SyscallConn(); err != nil {
		p.End()
		return nil, fmt.Errorf("create an epoll instance: %w", err)
	}
	if p.eventFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		p.End()
		return nil, fmt.Errorf("create an eventfd: %w", err)
	}
	// With edge triggering, the eventfd need not be read.
	if err := p.control(unix.EPOLL_CTL_ADD, p.eventFD, wakeKey, unix.EPOLLIN|unix.EPOLLET); err != nil {
		p.End()
		return nil, err
	}
	return p, nil
}

func (p *epoll) control(op, fd int, key uint64, events uint32) error {
	e := unix.EpollEvent{Events: events, Fd: int32(uint32(key)), Pad: int32(uint32(key >> 32))}
	if err := unix.EpollCtl(p.fd, op, fd, &e); err != nil {
		return fmt.Errorf("watch a socket: %w", err)
	}
	return nil
}

func (p *epoll) Wait(events []Event, until time.Time, block bool) []Event {
	if events = p.collectUnread(events); len(events) > 0 || !block {
		return p.collect(events, p.ask())
	}
	if !until.Equal(p.until) {
		p.until = until
		_ = p.file.SetReadDeadline(until)
	}
	n := 0
	err := p.raw.Read(func(uintptr) bool {
		if n = p.ask(); n == 0 {
			p.busy = 0
		}
		return n != 0
	})
	if err != nil {
		return events // the deadline has passed
	}
	return p.collect(events, n)
}

// ask gets events without waiting. It returns their number in ready, -1 after an error such as EINTR.
func (p *epoll) ask() int {
	// An ordinary system call wakes the runtime's monitor thread, which costs more than a short turn. A loop that stays
	// busy needs that thread: it preempts the loop, and polls the network for other goroutines.
	if p.busy++; p.busy > quietTurns {
		n, _ := unix.EpollWait(p.fd, p.ready[:], 0)
		return n
	}
	n, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(p.fd), uintptr(unsafe.Pointer(&p.ready)), uintptr(len(p.ready)), 0, 0, 0)
	return int(n)
}

func (p *epoll) collect(events []Event, n int) []Event {
	for _, e := range p.ready[:max(n, 0)] {
		key := uint64(uint32(e.Fd)) | uint64(uint32(e.Pad))<<32
		if key == wakeKey {
			continue
		}
		hungUp := e.Events&(unix.EPOLLHUP|unix.EPOLLERR) != 0
		events = append(events, Event{
			Key:      key,
			Readable: hungUp || e.Events&(unix.EPOLLIN|unix.EPOLLRDHUP) != 0,
			Writable: e.Events&unix.EPOLLOUT != 0,
			HungUp:   hungUp,
		})
	}
	return events
}

func (p *epoll) Wake() {
	one := [8]byte{1}
	// Raw, as in ask. It fails only if the counter is full: then the poller is awake.
	_, _, _ = unix.RawSyscall(unix.SYS_WRITE, uintptr(p.eventFD), uintptr(unsafe.Pointer(&one)), uintptr(len(one)))
}

func (p *epoll) Add(in Incoming, key uint64) (int32, error) {
	fd := in.fd
	if s := tlsTransportOf(in.Conn); s != nil {
		return p.addTLS(s, in.Conn.(*tls.Conn), key)
	}
	if in.Conn != nil {
		var err error
		if fd, err = takeDescriptor(in.Conn); err != nil {
			return 0, err
		}
	}
	return fd, p.watch(fd, key)
}

// watch registers a socket. If that fails, it closes the socket.
func (p *epoll) watch(fd int32, key uint64) error {
	err := p.control(unix.EPOLL_CTL_ADD, int(fd), key, unix.EPOLLIN|unix.EPOLLRDHUP)
	if err != nil {
		_ = unix.Close(int(fd))
	}
	return err
}

// takeDescriptor returns a descriptor for a connection, and removes the connection from
// Go's poller, which would otherwise also get all events.
func takeDescriptor(c net.Conn) (int32, error) {
	defer c.Close()
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0, errors.New("the connection is not a socket")
	}
	fd, err := duplicate(s)
	return int32(fd), err
}

func (p *epoll) SetInterest(fd int32, key uint64, read, write bool) error {
	if s := p.tlsOf(fd); s != nil {
		s.reading = read
		p.queueUnread(s)
	}
	var events uint32
	if read {
		events |= unix.EPOLLIN | unix.EPOLLRDHUP
	}
	if write {
		events |= unix.EPOLLOUT
	}
	return p.control(unix.EPOLL_CTL_MOD, int(fd), key, events)
}

func (p *epoll) Read(fd int32, b []byte) (int, error) {
	if s := p.tlsOf(fd); s != nil {
		return p.readTLS(s, b)
	}
	return readSocket(fd, b)
}

func (p *epoll) Write(fd int32, bufs [][]byte) (total int, err error) {
	if s := p.tlsOf(fd); s != nil {
		return p.writeTLS(s, bufs)
	}
	for len(bufs) > 0 {
		batch := bufs[:min(len(bufs), maxVectors)]
		n, err := writeOnce(int(fd), batch)
		total += n
		if err != nil {
			return total, err
		}
		for _, b := range batch {
			if n -= len(b); n < 0 {
				return total, ErrWouldBlock // the socket is full; an event will follow
			}
		}
		bufs = bufs[len(batch):]
	}
	return total, nil
}

func writeOnce(fd int, bufs [][]byte) (n int, err error) {
	for {
		if len(bufs) == 1 {
			n, err = transfer(unix.SYS_SENDTO, fd, bufs[0])
		} else {
			n, err = unix.Writev(fd, bufs)
		}
		switch err {
		case nil:
			return n, nil
		case unix.EINTR:
		case unix.EAGAIN:
			return 0, ErrWouldBlock
		default:
			return 0, err
		}
	}
}

func (p *epoll) Peer(fd int32) net.Addr {
	switch a, _ := unix.Getpeername(int(fd)); a := a.(type) {
	case *unix.SockaddrInet4:
		return &net.TCPAddr{IP: a.Addr[:], Port: a.Port}
	case *unix.SockaddrInet6:
		return &net.TCPAddr{IP: a.Addr[:], Port: a.Port}
	}
	return nil
}

func (p *epoll) CloseWrite(fd int32) {
	if s := p.tlsOf(fd); s != nil {
		p.sendCloseNotify(s)
	}
	_ = unix.Shutdown(int(fd), unix.SHUT_WR)
}

func (p *epoll) Close(fd int32) {
	if s := p.tlsOf(fd); s != nil {
		p.sendCloseNotify(s)
		p.removeTLS(s)
	}
	_ = unix.Close(int(fd))
}

func (p *epoll) Release(fd int32) (net.Conn, error) {
	if err := p.control(unix.EPOLL_CTL_DEL, int(fd), 0, 0); err != nil {
		p.Close(fd)
		return nil, err
	}
	s := p.tlsOf(fd)
	if s != nil {
		p.removeTLS(s)
	}
	f := os.NewFile(uintptr(fd), "client")
	defer f.Close() // FileConn duplicates the descriptor
	c, err := net.FileConn(f)
	if err != nil {
		return nil, fmt.Errorf("release a socket: %w", err)
	}
	if s != nil {
		s.conn = c
		return s.tls, nil
	}
	return c, nil
}

func (p *epoll) End() {
	if p.eventFD >= 0 {
		_ = unix.Close(p.eventFD)
	}
	_ = p.file.Close()
}

// acceptor accepts connections without registering them with Go's poller.
type acceptor struct {
	file *os.File
	raw  syscall.RawConn
}

// NewAcceptor returns an acceptor for a listener, nil if the listener is not a socket. The
// acceptor must be closed, too.
func NewAcceptor(l net.Listener) (*acceptor, error) {
	switch l.(type) {
	case *net.TCPListener, *net.UnixListener:
	default:
		return nil, nil
	}
	fd, err := duplicate(l.(syscall.Conn))
	if err != nil {
		return nil, err
	}
	setOptions(fd)
	a := &acceptor{file: os.NewFile(uintptr(fd), "listener")}
	if a.raw, err = a.file.SyscallConn(); err != nil {
		_ = a.file.Close()
		return nil, fmt.Errorf("take a listener: %w", err)
	}
	return a, nil
}

func (a *acceptor) Accept() (Incoming, error) {
	fd, failed := -1, error(nil)
	var from unix.Sockaddr
	err := a.raw.Read(func(listener uintptr) bool {
		for {
			fd, from, failed = unix.Accept4(int(listener), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
			if failed != unix.EINTR && failed != unix.ECONNABORTED {
				return failed != unix.EAGAIN
			}
		}
	})
	if err == nil {
		err = failed
	}
	in := Incoming{fd: int32(fd)}
	switch from := from.(type) {
	case *unix.SockaddrInet4:
		in.Peer = netip.AddrFrom4(from.Addr)
	case *unix.SockaddrInet6:
		in.Peer = netip.AddrFrom16(from.Addr).Unmap()
	}
	if in.Peer.IsValid() {
		// Connections inherit the options, unless the listener is MPTCP or they arrived before it had them.
		if unsent, _ := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); unsent != maxUnsent {
			setOptions(fd)
		}
	}
	return in, err
}

// Close closes the acceptor, and makes Accept return.
func (a *acceptor) Close() error { return a.file.Close() }

func closeDescriptor(fd int32) { _ = unix.Close(int(fd)) }

// duplicate returns a new descriptor for a socket. Unlike File, it does not make the
// socket blocking.
func duplicate(s syscall.Conn) (fd int, err error) {
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("take a socket: %w", err)
	}
	var dup error
	if err := raw.Control(func(old uintptr) { fd, dup = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return 0, fmt.Errorf("take a socket: %w", err)
	}
	if dup != nil {
		return 0, fmt.Errorf("take a socket: %w", dup)
	}
	return fd, nil
}

// TuneListener sets the socket options of a listener whose connections Go
// accepts.
func TuneListener(l net.Listener) error {
	s, ok := l.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := s.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { setOptions(int(fd)) })
	}
	if err != nil {
		return fmt.Errorf("tune a listener: %w", err)
	}
	return nil
}

// setOptions sets the options of a connection, or of a listener for its connections: no delay,
// keep-alive, and a small send queue. Errors are ignored, because Unix sockets do not have them.
func setOptions(fd int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(keepAlive.Seconds()))
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(keepAlive.Seconds()))
	limitUnsent(fd)
}

// ConnectionFailed reports whether accept failed because of one pending connection. Linux returns
// a new socket's network errors from accept(2), and EPERM if the firewall forbids the connection.
func ConnectionFailed(err error) bool {
	switch errno, _ := errors.AsType[unix.Errno](err); errno {
	case unix.ENETDOWN, unix.EPROTO, unix.ENOPROTOOPT, unix.EHOSTDOWN, unix.ENONET, unix.EHOSTUNREACH, unix.EOPNOTSUPP, unix.ENETUNREACH,
		unix.EPERM, unix.ECONNABORTED, unix.ECONNRESET, unix.ETIMEDOUT:
		return true
	}
	return false
}
