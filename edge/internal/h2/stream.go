package h2

import (
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/loop"
)

// stream is the [loop.Stream] of one request and its response.
type stream struct {
	conn *conn
	raw  *loop.Conn // nil before the request has started, and after Close
	body *body      // nil: the request ended with its headers

	opened  time.Duration // an uptime
	unsent  int64         // bytes of the response's body, or unknownLength
	id      uint32
	window  int32 // bytes that the client accepts; negative after it has lowered its setting
	jobs    int32
	request int32 // estimated bytes of the request, until it has a response
	charged int32 // 0 once the stream holds nothing any more

	wantsRead, wantsWrite bool
	notified              bool // the loop is going to call Ready
	isHead, isGet         bool // isGet: or HEAD
	oversized             bool // its head was too large, so its response earns no credit
	responding, responded bool // the final headers are sent; END_STREAM is sent
	ended                 bool // it is closed, in the sense of RFC 9113 §5.1
}

// newStream returns the stream of a request, which is nil if it is refused.
func newStream(c *conn, h *head, r *http.Request, length int64) *stream {
	s := &stream{conn: c, id: h.StreamID, opened: c.server.now(), window: c.initialWindow, wantsRead: true, oversized: h.tooLarge()}
	s.isHead = slices.ContainsFunc(h.fields, func(f hpack.HeaderField) bool { return f.Name == ":method" && f.Value == http.MethodHead })
	if r != nil {
		s.isGet = s.isHead || r.Method == http.MethodGet
		s.request = int32(h.bytes) + int32(min(max(r.ContentLength, 0), firstReadBytes))
	}
	if !h.endsStream() {
		s.body = &body{inflow: inflow{room: streamWindow}, left: length, dropped: r == nil || !http1.HasBody(r)}
	}
	c.live++
	s.recharge()
	return s
}

// start passes the request to the router. Memory is checked only now, when a small body has usually arrived.
func (s *stream) start(r *http.Request, refusal error) {
	c, o := s.conn, &s.conn.server.options
	if s.lacksMemory() {
		c.reset(s.id, http2.ErrCodeRefusedStream)
		c.spendGently(1)
		return
	}
	raw := o.Loop.AddStream(s, c.streamClient())
	s.raw = raw
	o.Loop.Guard(raw.ID(), func() {
		if r == nil {
			o.Router.RefuseStream(raw, refusal)
		} else {
			o.Router.ServeStream(raw, r)
		}
	})
	s.notify()
}

// Watch implements [loop.Stream].
func (s *stream) Watch(read, write bool) {
	if read && !s.wantsRead && s.body != nil {
		s.body.verified()
	}
	s.wantsRead, s.wantsWrite = read, write
	s.poolUnread()
	s.notify()
}

// Ready implements [loop.Stream].
func (s *stream) Ready() loop.Readiness {
	r := s.readiness()
	if s.notified = false; r.Rejected != nil {
		s.body.rejected = nil
	}
	return r
}

func (s *stream) readiness() loop.Readiness {
	if s.ended {
		return loop.Readiness{Ended: true}
	}
	r := loop.Readiness{Writable: s.wantsWrite && s.writable()}
	if b := s.body; b != nil {
		r.Readable, r.Rejected = s.wantsRead && b.readable(), b.rejected
	}
	return r
}

// notify asks the loop to look at the stream if something is ready, at most once per turn.
func (s *stream) notify() {
	if s.raw != nil && !s.notified && s.readiness() != (loop.Readiness{}) {
		s.notified = true
		s.raw.Notify()
	}
}

// AwaitsTurn implements [loop.Stream].
func (s *stream) AwaitsTurn(d time.Duration) bool {
	return !s.ended && s.window >= turnBytes && s.conn.progressAt >= 0 && s.conn.server.now()-s.conn.progressAt < d
}

// AddJobs implements [loop.Stream].
func (s *stream) AddJobs(n int) {
	s.jobs += int32(n)
	if s.isGet {
		s.conn.getJobs += int32(n)
	}
	s.recharge()
}

// Close implements [loop.Stream]. It resets an open stream, so that the client takes no part of a response for all of it.
func (s *stream) Close() {
	s.conn.spendGently(s.raw.Backlog() / bytesPerPoint)
	s.raw = nil
	if s.ended {
		s.recharge()
	} else {
		s.cut(http2.ErrCodeInternal)
	}
}

// cut resets an open stream. After a whole response that is no error: the rest of the request is not needed (RFC 9113 §8.1).
func (s *stream) cut(code http2.ErrCode) {
	if s.responded {
		code = http2.ErrCodeNo
	}
	s.conn.reset(s.id, code)
}

// endIfComplete ends the stream once both sides have sent END_STREAM.
func (s *stream) endIfComplete() {
	if s.responded && s.requestEnded() {
		s.end()
	}
}

// end removes an open stream from its connection. The loop then closes raw.
func (s *stream) end() {
	s.ended = true
	s.conn.remove(s)
	s.dropBody()
	s.notify()
}

// recharge brings the memory budget and the connection's counts up to date.
func (s *stream) recharge() {
	var bytes int32
	if !s.ended || s.raw != nil || s.jobs > 0 {
		bytes = streamBytes + s.request + s.jobs*jobBytes
		if s.body != nil {
			bytes += int32(s.body.unread.Cap())
		}
	} else if s.charged > 0 {
		s.conn.live--
	}
	s.conn.server.memory.Add(int(bytes - s.charged))
	s.charged = bytes
}
