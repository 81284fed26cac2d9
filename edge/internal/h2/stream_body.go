package h2

import (
	"bytes"
	"slices"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/netpoll"
	"github.com/pushd/pushd/protocol"
)

// body is the state of a request's body.
type body struct {
	unread   bytes.Buffer
	inflow   inflow
	left     int64           // of the declared length, or unknownLength
	hold     *admission.Hold // see poolUnread
	rejected *protocol.Error // why the rest is dropped, until the handler is told

	complete bool // END_STREAM has arrived
	dropped  bool // nothing more is passed on, not even the end
	wanted   bool // the handler has asked for more than the loop reads ahead, so it has accepted the sender
}

func (b *body) readable() bool { return !b.dropped && (b.unread.Len() > 0 || b.complete) }

// count reports whether n more bytes, which may be the last, agree with the declared length.
func (b *body) count(n int, last bool) bool {
	if b.left == unknownLength {
		return true
	}
	if int64(n) > b.left || last && int64(n) < b.left {
		return false
	}
	b.left -= int64(n)
	return true
}

func (b *body) verified() {
	b.wanted = true
	b.leavePool()
}

func (b *body) leavePool() {
	b.hold.Release()
	b.hold = nil
}

func (s *stream) requestEnded() bool { return s.body == nil || s.body.complete }

// receiveData takes a frame of an unfinished request. After an error, the caller refunds it.
func (s *stream) receiveData(f *http2.DataFrame) error {
	b, data := s.body, f.Data()
	switch {
	case !b.inflow.take(f.Length):
		return streamError(s.id, http2.ErrCodeFlowControl)
	case !b.count(len(data), f.StreamEnded() && !s.responded): // a client that has its response may stop early
		return malformed(s.id)
	}
	if b.complete = f.StreamEnded(); b.dropped {
		data = nil
	}
	s.refund(int(f.Length) - len(data))
	if len(data) > 0 {
		s.conn.receivedAt = s.conn.server.now()
		b.unread.Write(data)
		s.recharge()
		s.limitUnread()
	}
	s.endIfComplete()
	s.notify()
	return nil
}

// receiveTrailers checks trailers, which no route reads.
func (s *stream) receiveTrailers(h *head) error {
	switch {
	case s.requestEnded():
		return streamError(s.id, http2.ErrCodeStreamClosed)
	case !h.endsStream(), h.dependency == s.id, h.tooLarge(), slices.ContainsFunc(h.fields, isInvalid), !s.body.count(0, true):
		return malformed(s.id)
	}
	s.body.complete = true
	s.endIfComplete()
	s.notify()
	return nil
}

// limitUnread rejects a body that the node has no memory for.
func (s *stream) limitUnread() {
	m := s.conn.server.memory
	if m.Pressure() >= loop.Tight && s.body.unread.Len() > loop.Allowance || !s.requestEnded() && s.conn.hasTooMuchUnfinished() {
		s.reject(m.Reject("this request body"))
	}
	s.poolUnread()
}

// poolUnread counts a body as unverified input while its handler has not begun to read it.
func (s *stream) poolUnread() {
	b := s.body
	if b == nil || b.wanted || s.wantsRead || b.unread.Len() == 0 {
		return
	}
	if b.hold == nil {
		server := s.conn.server
		b.hold = server.memory.Unverified.Hold(func() {
			server.options.Loop.Post(func() {
				if b.hold != nil {
					s.reject(loop.ErrUnverifiedDropped())
				}
			})
		})
	}
	b.hold.Resize(b.unread.Cap())
}

// reject drops the body, and makes the handler's next read fail.
func (s *stream) reject(reason *protocol.Error) {
	s.body.rejected = reason
	s.dropBody()
	s.notify()
}

// dropBody discards what has arrived of the body, and what follows.
func (s *stream) dropBody() {
	if b := s.body; b != nil {
		n := b.unread.Len()
		b.dropped, b.unread = true, bytes.Buffer{}
		b.leavePool()
		s.refund(n)
	}
	s.recharge()
}

// Read implements [loop.Stream].
func (s *stream) Read(p []byte) (int, error) {
	b := s.body
	switch {
	case b == nil, !b.readable():
		return 0, netpoll.ErrWouldBlock
	case b.unread.Len() == 0:
		b.dropped = true // the end is reported once
		return 0, nil
	}
	n := copy(p, b.unread.Next(len(p)))
	if b.unread.Len() == 0 {
		b.unread = bytes.Buffer{}
		s.recharge()
	}
	s.refund(n)
	s.notify()
	return n, nil
}

// refund gives bytes of DATA frames back to both windows.
func (s *stream) refund(n int) {
	s.conn.refund(n)
	if increment := s.body.inflow.refund(n); increment > 0 && !s.ended && !s.body.complete {
		_ = s.conn.frames().WriteWindowUpdate(s.id, increment)
	}
}
