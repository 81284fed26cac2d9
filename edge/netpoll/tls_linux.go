package netpoll

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// errUnsent ends a connection whose client makes TLS answer again and again, but does not
// read the answers.
var errUnsent = errors.New("the client does not read TLS responses")

// tlsTransport is the connection below a tls.Conn. During the handshake, and for net/http,
// it is an ordinary net.Conn. While a loop serves it, it does not block: Read may return
// errWouldBlock, and Write only collects the data, which the poller then sends.
type tlsTransport struct {
	conn net.Conn // nil while a loop has it
	from net.Addr // the client's address

	poll   *epoll // nil while no loop has it
	tls    *tls.Conn
	key    uint64
	fd     int32
	unsent []byte // encrypted bytes that the socket has not accepted; nil: none

	lastByteOwed bool // all data is encrypted, but writeTLS has not reported the last byte yet
	socketEmpty  bool // the last read has emptied the socket
	mayHaveMore  bool // TLS may have decrypted data, which epoll does not report
	reading      bool // the loop needs to know when it is readable
	queued       bool // it is in the poller's unread
}

// NewTLSTransport wraps a connection so that a loop can take it over after the
// TLS handshake.
func NewTLSTransport(c net.Conn, from net.Addr) net.Conn { return &tlsTransport{conn: c, from: from} }

// tlsTransportOf returns the tlsTransport below a connection, nil if there is none.
func tlsTransportOf(c net.Conn) *tlsTransport {
	if t, ok := c.(*tls.Conn); ok {
		s, _ := t.NetConn().(*tlsTransport)
		return s
	}
	return nil
}

// canServeTLS reports whether loops can serve a TLS connection.
func canServeTLS(c net.Conn) bool {
	s := tlsTransportOf(c)
	return s != nil && IsSocket(s.socket())
}

// socket returns the connection without a wrapper that only serves the handshake.
func (s *tlsTransport) socket() net.Conn {
	if w, ok := s.conn.(interface{ Socket() net.Conn }); ok {
		return w.Socket()
	}
	return s.conn
}

func (s *tlsTransport) Read(b []byte) (int, error) {
	switch {
	case s.poll == nil:
		return s.conn.Read(b)
	case s.socketEmpty:
		return 0, errWouldBlock
	}
	n, err := readSocket(s.fd, b)
	s.socketEmpty = n < len(b) // after the last data, the next read returns the end
	switch {
	case err == ErrWouldBlock:
		return 0, errWouldBlock
	case err == nil && n == 0:
		return 0, io.EOF
	}
	return n, err
}

func (s *tlsTransport) Write(b []byte) (int, error) {
	if p := s.poll; p != nil {
		if len(s.unsent)+len(p.encrypted) > 2*maxTLSWrite {
			return 0, errUnsent
		}
		p.encrypted = append(p.encrypted, b...)
		return len(b), nil
	}
	if len(s.unsent) > 0 { // data from the time on a loop
		if _, err := s.conn.Write(s.unsent); err != nil {
			return 0, err
		}
		s.unsent = nil
	}
	return s.conn.Write(b)
}

// Close closes the net.Conn. A loop closes the descriptor instead.
func (s *tlsTransport) Close() error { return s.conn.Close() }

// CloseWrite is needed only after a failed handshake, to send an error in plain text.
func (s *tlsTransport) CloseWrite() error {
	CloseWrite(s.conn)
	return nil
}

func (s *tlsTransport) RemoteAddr() net.Addr              { return s.from }
func (s *tlsTransport) LocalAddr() net.Addr               { return s.conn.LocalAddr() }
func (s *tlsTransport) SetDeadline(t time.Time) error     { return s.conn.SetDeadline(t) }
func (s *tlsTransport) SetReadDeadline(t time.Time) error { return s.conn.SetReadDeadline(t) }
func (s *tlsTransport) SetWriteDeadline(t time.Time) error {
	if s.poll != nil {
		return nil // TLS sets a deadline for alerts, which do not block here
	}
	return s.conn.SetWriteDeadline(t)
}

// addTLS takes over a TLS connection. It reports it as readable, because TLS may have read
// data already.
func (p *epoll) addTLS(s *tlsTransport, t *tls.Conn, key uint64) (int32, error) {
	fd, err := takeDescriptor(s.socket())
	if err != nil {
		return 0, err
	}
	if err := p.watch(fd, key); err != nil {
		return 0, err
	}
	for int(fd) >= len(p.tls) {
		p.tls = append(p.tls, nil)
	}
	p.tls[fd] = s
	s.conn, s.poll, s.tls, s.fd, s.key = nil, p, t, fd, key
	s.mayHaveMore, s.reading = true, true
	p.queueUnread(s)
	return fd, nil
}

// tlsOf returns the tlsTransport of a descriptor, nil if it has none.
func (p *epoll) tlsOf(fd int32) *tlsTransport {
	if int(fd) < len(p.tls) {
		return p.tls[fd]
	}
	return nil
}

// removeTLS forgets a descriptor before it is closed or released, because a new socket may
// get the same number.
func (p *epoll) removeTLS(s *tlsTransport) {
	if s.queued {
		s.queued = false
		p.unread = slices.DeleteFunc(p.unread, func(other *tlsTransport) bool { return other == s })
	}
	p.tls[s.fd] = nil
	p.unsent -= len(s.unsent)
	s.poll = nil
}

// queueUnread makes the next Wait report a connection as readable, if TLS may have data.
func (p *epoll) queueUnread(s *tlsTransport) {
	if s.mayHaveMore && s.reading && !s.queued {
		s.queued = true
		p.unread = append(p.unread, s)
	}
}

// collectUnread appends the events of queueUnread.
func (p *epoll) collectUnread(events []Event) []Event {
	for _, s := range p.unread {
		s.queued = false
		if s.reading {
			events = append(events, Event{Key: s.key, Readable: true})
		}
	}
	clear(p.unread)
	p.unread = p.unread[:0]
	return events
}

// readTLS reads until the socket is empty, because epoll does not report data that TLS has
// read from the socket already.
func (p *epoll) readTLS(s *tlsTransport, b []byte) (total int, err error) {
	s.socketEmpty, s.mayHaveMore = false, false
	for total < len(b) && err == nil {
		var n int
		n, err = s.tls.Read(b[total:])
		total += n
	}
	_, _ = p.flush(s) // TLS may have written an alert or a key update; the next write reports an error
	switch {
	case err == errWouldBlock && total == 0:
		return 0, ErrWouldBlock
	case err == errWouldBlock:
	case total > 0:
		s.mayHaveMore = true // b is full, or there was an error, which the next read returns
		p.queueUnread(s)
	case err == io.EOF:
		return 0, nil
	default:
		return 0, err
	}
	return total, nil
}

// writeTLS encrypts and sends data. Encrypted data can't be encrypted again, so it counts
// as accepted, even if the socket has not accepted all of it. Only the last byte does not
// count before the socket has accepted everything. This makes the loop call again.
func (p *epoll) writeTLS(s *tlsTransport, bufs [][]byte) (total int, err error) {
	if len(s.unsent) > 0 {
		if n, err := p.flush(s); err == ErrWouldBlock && n > 0 {
			return 0, nil // the socket has accepted some of it
		} else if err != nil {
			return 0, err
		}
	}
	if s.lastByteOwed {
		s.lastByteOwed, total = false, 1
	}
	for {
		b := p.nextPiece(bufs, total)
		if len(b) == 0 {
			return total, nil
		}
		if _, err := s.tls.Write(b); err != nil {
			return total, err
		}
		total += len(b)
		switch _, err := p.flush(s); err {
		case nil:
		case ErrWouldBlock:
			s.lastByteOwed = true
			return total - 1, ErrWouldBlock
		default:
			return total, err
		}
	}
}

// nextPiece returns the data to encrypt next, after the first at bytes of bufs. It joins
// small buffers, because each piece becomes at least one TLS record and one write.
func (p *epoll) nextPiece(bufs [][]byte, at int) []byte {
	most := maxTLSWrite
	if p.unsent > MaxLoopQueued {
		most = minTLSWrite // full sockets hold too much encrypted data already
	}
	for len(bufs) > 0 && at >= len(bufs[0]) {
		at -= len(bufs[0])
		bufs = bufs[1:]
	}
	if len(bufs) == 0 {
		return nil
	}
	first := bufs[0][at:]
	if len(bufs) == 1 || len(first) >= most {
		return first[:min(len(first), most)]
	}
	p.plain = append(p.plain[:0], first...)
	for _, b := range bufs[1:] {
		p.plain = append(p.plain, b[:min(len(b), most-len(p.plain))]...)
	}
	return p.plain
}

// flush sends encrypted data. It returns how many bytes the socket has accepted, with
// ErrWouldBlock if these are not all.
func (p *epoll) flush(s *tlsTransport) (n int, err error) {
	out := p.encrypted
	if len(s.unsent) > 0 {
		out = append(s.unsent, out...)
	}
	p.encrypted = p.encrypted[:0]
	p.unsent -= len(s.unsent)
	if len(out) > 0 {
		p.vector[0] = out
		n, err = writeOnce(int(s.fd), p.vector[:])
		p.vector[0] = nil
	}
	switch {
	case n == len(out):
		s.unsent = nil
		return n, nil
	case len(s.unsent) > 0:
		s.unsent = out[n:]
	default:
		s.unsent = append([]byte(nil), out[n:]...) // copy, because all connections share the poller's buffer
	}
	p.unsent += len(s.unsent)
	if err == nil {
		err = ErrWouldBlock
	}
	return n, err
}

// sendCloseNotify sends TLS's close_notify, if the socket has room.
func (p *epoll) sendCloseNotify(s *tlsTransport) {
	if len(s.unsent) == 0 {
		_ = s.tls.CloseWrite()
		_, _ = p.flush(s)
	}
}

// readSocket returns ErrWouldBlock if there is no data, and 0 at the end.
func readSocket(fd int32, b []byte) (int, error) {
	for {
		n, err := transfer(unix.SYS_RECVFROM, int(fd), b)
		switch err {
		case nil:
			return n, nil
		case unix.EINTR:
		case unix.EAGAIN:
			return 0, ErrWouldBlock
		default:
			return 0, os.NewSyscallError("read", err)
		}
	}
}

// Unsent returns the encrypted bytes that the poller's sockets have not accepted.
func (p *epoll) Unsent() int { return p.unsent }
