package httpconn

import (
	"net/http"
	"sync"

	"github.com/pushd/pushd/edge/internal/loop"
)

// body passes a request's body from the loop to the handler, which reads it.
type body struct {
	more           chan struct{} // capacity 1: there is data or an error
	wanted         func()        // tells the loop that the handler needs more
	awaitsContinue bool          // call wanted at the first read, even if there is data

	mu  sync.Mutex // guards what follows
	b   []byte
	err error
}

// add appends data. It reports whether the loop should pause reading.
func (q *body) add(data []byte) (full bool) {
	q.mu.Lock()
	q.b = append(q.b, data...)
	full = len(q.b) >= loop.ReadBuffer
	q.mu.Unlock()
	q.tell()
	return full
}

// end sets the error that follows the data, [io.EOF] after a whole body.
func (q *body) end(err error) {
	q.mu.Lock()
	if q.err == nil {
		q.err = err
	}
	q.mu.Unlock()
	q.tell()
}

func (q *body) tell() {
	select {
	case q.more <- struct{}{}:
	default:
	}
}

func (q *body) Read(b []byte) (n int, err error) {
	if q.awaitsContinue {
		q.awaitsContinue = false
		q.wanted()
	}
	for {
		q.mu.Lock()
		n, err = copy(b, q.b), q.err
		q.b = q.b[n:]
		q.mu.Unlock()
		switch {
		case n > 0:
			return n, nil
		case err != nil:
			return 0, err
		}
		q.wanted()
		<-q.more
	}
}

// Close interrupts a Read that waits for the client.
func (q *body) Close() error {
	q.end(http.ErrBodyReadAfterClose)
	return nil
}
