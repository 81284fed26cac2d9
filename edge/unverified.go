package edge

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/internal/httpconn"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/protocol"
)

// unverifiedBody is a request body that a handler reads before it knows the sender. From the first read until the
// last, it has a short deadline and a share of the pool for such input.
type unverifiedBody struct {
	io.ReadCloser // Close interrupts a Read

	memory   *loop.Memory
	bytes    int
	hold     *admission.Hold
	deadline *time.Timer
	exempt   bool // the body has ended, or its sender is verified
	aborted  atomic.Pointer[protocol.Error]
}

// servePublic runs the handler of a route that takes no credential.
func (s *Server) servePublic(w http.ResponseWriter, r *http.Request, h api.Handler) error {
	if r.ContentLength == 0 {
		return h(w, r)
	}
	body := &unverifiedBody{ReadCloser: r.Body, memory: &s.loops.Memory, bytes: bodyReaderBytes + admission.HeadBytes(r)}
	defer body.SenderVerified()
	r.Body = body
	return h(w, r)
}

func (b *unverifiedBody) Read(p []byte) (int, error) {
	if b.exempt {
		return b.ReadCloser.Read(p)
	}
	if b.hold == nil {
		b.hold = b.memory.Unverified.Hold(func() { b.abort(loop.ErrUnverifiedDropped()) })
		b.deadline = time.AfterFunc(admission.InputTimeout, func() {
			b.abort(protocol.RequestTimeout.Errorf("the request body did not arrive within %v", admission.InputTimeout))
		})
	}
	b.hold.Resize(b.bytes)
	n, err := b.ReadCloser.Read(p)
	b.bytes += 2 * n // the handler's buffer grows by doubling
	if err == io.EOF {
		b.SenderVerified()
	} else if reason := b.aborted.Load(); reason != nil {
		return 0, reason
	}
	return n, err
}

func (b *unverifiedBody) abort(reason *protocol.Error) {
	b.aborted.CompareAndSwap(nil, reason)
	_ = b.Close()
}

// SenderVerified lifts the limits; see [api.SenderVerified].
func (b *unverifiedBody) SenderVerified() {
	if b.exempt = true; b.hold != nil {
		b.hold.Release()
		b.deadline.Stop()
	}
}

// dropBody discards the body of a request that net/http serves, before its refusal. That keeps a stream open, for
// anybody who asks. A loop needs none of this: it sends the response at once, and discards the body afterwards.
func (s *Server) dropBody(w http.ResponseWriter, r *http.Request) {
	if httpconn.Owns(w) {
		return
	}
	stream, metered := w.(*meteredStream) // not in a program's own server
	if metered && r.ContentLength != 0 {
		stream.refund()
		hold := s.loops.Memory.Unverified.Hold(func() { _ = stream.Close() })
		defer hold.Release()
		hold.Resize(bodyReaderBytes + admission.HeadBytes(r))
	}
	api.DropBody(w, r)
}
