package edge

import (
	"cmp"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/internal/loop"
)

// Estimates of what net/http holds: goroutines, buffers and header tables. The guide's
// sizing page has the same figures.
const (
	http2ConnBytes   = 50 << 10
	http2StreamBytes = 20 << 10
)

// maxUnsentGets is how many responses to GET a connection of net/http may leave unsent on an overdrawn node.
const maxUnsentGets = 16

// unsentGetsKey is the context key of a connection's count of them, an *atomic.Int32.
type unsentGetsKey struct{}

// meteredStream charges an HTTP/2 request to the memory budget, as a loop does for HTTP/1.1.
type meteredStream struct {
	http.ResponseWriter
	io.ReadCloser
	memory   *loop.Memory
	received int
	rejected bool

	unsentGets *atomic.Int32 // of the connection; nil unless the request is a GET that a handler answers
	isUnsent   bool          // the response counts in unsentGets
}

// serveMetered is the handler of net/http's requests.
func (s *Server) serveMetered(w http.ResponseWriter, r *http.Request) {
	stream := &meteredStream{ResponseWriter: w, ReadCloser: r.Body, memory: &s.loops.Memory}
	if r.Method == http.MethodGet && !s.routes.Find(r).Reads(r) {
		stream.unsentGets, _ = r.Context().Value(unsentGetsKey{}).(*atomic.Int32)
	}
	stream.memory.Add(http2StreamBytes)
	defer stream.end()
	r.Body = stream
	client := &admission.Client{Request: r} // the context ends when it leaves
	s.ServeHTTP(stream, r.WithContext(client.Context(r.Context())))
	if stream.isUnsent {
		// Otherwise net/http would wait for the client after the handler has returned, when nothing is charged.
		_ = http.NewResponseController(w).Flush() // an error means that the client is gone
	}
}

// end refunds all charges.
func (s *meteredStream) end() {
	s.memory.Add(-http2StreamBytes - 2*s.received)
	s.memory.EndBody(s.received)
	if s.isUnsent {
		s.unsentGets.Add(-1)
	}
}

// Read charges twice the bytes, because the handler's buffer grows by doubling. After a
// rejection it charges nothing, since the rest of the body is only discarded.
func (s *meteredStream) Read(b []byte) (int, error) {
	n, err := s.ReadCloser.Read(b)
	if s.rejected {
		return n, err
	}
	s.received += n
	rejection := cmp.Or(s.memory.Grow(2*n, s.received), s.memory.Receive(n, s.received))
	if rejection != nil {
		s.refund()
		return 0, rejection
	}
	return n, err
}

// refund stops charging for the body of a rejected request.
func (s *meteredStream) refund() {
	s.memory.Add(-2 * s.received)
	s.memory.EndBody(s.received)
	s.received, s.rejected = 0, true
}

// Write charges b while flow control blocks it. Without memory it resets the stream.
func (s *meteredStream) Write(b []byte) (int, error) {
	if s.lacksMemory(len(b)) {
		_ = http.NewResponseController(s.ResponseWriter).SetWriteDeadline(time.Unix(1, 0)) // HTTP/2 supports it
		return 0, s.memory.Reject("this response")
	}
	if s.unsentGets != nil && !s.isUnsent {
		s.isUnsent = true
		s.unsentGets.Add(1)
	}
	s.memory.Add(len(b))
	defer s.memory.Add(-len(b))
	return s.ResponseWriter.Write(b)
}

// lacksMemory reports whether a write of a size must not wait for the client.
func (s *meteredStream) lacksMemory(size int) bool {
	if size > loop.ReadBuffer && s.memory.Pressure() == loop.Full {
		return true
	}
	return s.unsentGets != nil && !s.isUnsent && s.unsentGets.Load() >= maxUnsentGets && s.memory.Overdrawn()
}

// Unwrap lets http.ResponseController reach the stream.
func (s *meteredStream) Unwrap() http.ResponseWriter { return s.ResponseWriter }
