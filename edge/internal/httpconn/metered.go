package httpconn

import (
	"net/http"
	"strconv"

	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/loop"
)

// meteredResponse charges a handler's response to the memory budget before it copies it. Thousands of responses can wait
// for their loop, which charges only what it could not send.
type meteredResponse struct {
	*http1.Response
	memory  *loop.Memory
	exempt  bool // a pull has leased the events of its response, and a refusal would leave them to no worker
	charged int
	refusal error // the response is incomplete, and must not be sent
}

// Owns reports whether w is the writer that a loop has passed to its handler.
func Owns(w http.ResponseWriter) bool {
	_, ok := w.(*meteredResponse)
	return ok
}

// Write judges a response by its declared length, because some handlers write in pieces.
func (w *meteredResponse) Write(b []byte) (int, error) {
	declared, _ := strconv.Atoi(w.Fields.Get("Content-Length")) // 0 if there is none
	size := max(declared, len(w.Body)+len(b))
	if !w.exempt && w.refusal == nil && size > w.charged {
		w.refusal = w.memory.GrowResponse(w.charged, size)
		w.charged = size
	}
	if w.refusal != nil {
		w.Body = nil
		w.refund()
		return 0, w.refusal
	}
	return w.Response.Write(b)
}

// Unwrap lets [http1.WriteShared] reach the response.
func (w *meteredResponse) Unwrap() http.ResponseWriter { return w.Response }

func (w *meteredResponse) refund() {
	w.memory.RefundResponse(w.charged)
	w.charged = 0
}
