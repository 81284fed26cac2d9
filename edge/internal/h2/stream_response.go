package h2

import (
	"bytes"
	"errors"
	"net"
	"strings"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/netpoll"
	"github.com/pushd/pushd/protocol"
)

var (
	errNoHead   = errors.New("a response does not begin with its whole head")
	errNoMemory = errors.New("no memory for the backlog of another stream")
)

// Write implements [loop.Stream]. It frames as much of the response as the windows and the socket accept.
func (s *stream) Write(bufs [][]byte) (total int, err error) {
	c := s.conn
	for _, b := range bufs {
		for len(b) > 0 {
			switch {
			case s.ended, s.responded:
				return total, net.ErrClosed
			case !s.writable(), total >= turnBytes && c.othersWait(s):
				return total, s.wait()
			case total == 0:
				c.moveToBack(s)
			}
			n, err := s.writeNext(b)
			if err != nil {
				return total, err
			}
			b, total = b[n:], total+n
			c.server.output.flushIfFull()
		}
	}
	return total, nil
}

// writable reports whether an open stream can send its next frame. Headers need no window.
func (s *stream) writable() bool {
	return s.conn.raw.Backlog() == 0 && (!s.responding || min(s.window, s.conn.window) > 0)
}

// wait returns the error of a write that cannot continue now.
func (s *stream) wait() error {
	if !s.wantsWrite && s.conn.hasTooMuchUnsent() {
		s.raw.UserDisconnected(protocol.CloseReason(protocol.Overloaded))
		return errNoMemory
	}
	s.notify() // it may only have used up its turn
	return netpoll.ErrWouldBlock
}

// writeNext writes the head, or one frame of the body, from the start of b.
func (s *stream) writeNext(b []byte) (int, error) {
	if !s.responding {
		return s.writeHead(b)
	}
	n := min(len(b), maxFrameBytes, int(s.window), int(s.conn.window))
	if s.unsent != unknownLength {
		n = int(min(int64(n), s.unsent))
		s.unsent -= int64(n)
	}
	if n == len(b) || n >= bytesPerReward {
		s.reward(n)
	}
	s.writeData(b[:n], s.unsent == 0)
	return n, nil
}

// writeHead translates the head of an HTTP/1.1 response.
func (s *stream) writeHead(b []byte) (int, error) {
	const version, end = "HTTP/1.1 ", "\r\n\r\n"
	n := bytes.Index(b, []byte(end))
	if n < len(version+"200") {
		return 0, errNoHead
	}
	c, text := s.conn, string(b[:n])
	status := text[len(version):][:len("200")]
	_, lines, _ := strings.Cut(text, "\r\n")
	s.unsent = c.server.output.encodeHead(status, lines)
	s.responding = status[0] != '1'
	last := s.responding && (s.isHead || s.unsent == 0 || status == "204" || status == "304")
	c.server.output.writeHead(c, s.id, last)
	if s.responding {
		s.reward(0)
		s.request = 0
		s.dropBody() // a handler's response is written after it has returned
	}
	if last {
		s.endResponse()
	}
	return n + len(end), nil
}

func (s *stream) reward(bytes int) {
	if !s.oversized {
		s.conn.credit.reward(bytes)
	}
}

func (s *stream) writeData(b []byte, last bool) {
	s.conn.progress(len(b))
	s.window -= int32(len(b))
	s.conn.window -= int32(len(b))
	_ = s.conn.frames().WriteData(s.id, last, b)
	if last {
		s.endResponse()
	}
}

// endResponse follows END_STREAM. During a drain, the client's next request should go to another node.
func (s *stream) endResponse() {
	if s.responded = true; s.conn.server.options.IsDraining() {
		s.conn.warn()
	}
	s.endIfComplete()
}

// CloseWrite implements [loop.Stream]. It ends a response without a length.
func (s *stream) CloseWrite() {
	switch {
	case s.ended, s.responded:
	case s.responding && s.unsent == unknownLength:
		s.writeData(nil, true)
	default:
		s.conn.reset(s.id, http2.ErrCodeInternal)
	}
}
