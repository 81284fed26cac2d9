package admission

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// Client is the sender of a request or command whose token may need a turn.
type Client struct {
	Request *http.Request // nil for a command
	Closed  atomic.Bool   // it has closed its side of the connection
}

type clientKey struct{}

// Context returns a context that carries the client.
func (c *Client) Context(parent context.Context) context.Context {
	return context.WithValue(parent, clientKey{}, c)
}

// TokenWork describes checking the token of the client in ctx. Some clients close their side right after the request
// and still read the response, so closing means leaving only once they have had to wait.
func TokenWork(ctx context.Context) Work {
	w := Work{Started: true}
	c, ok := ctx.Value(clientKey{}).(*Client)
	if !ok {
		return w
	}
	w.Left = func(waited time.Duration) bool { return waited >= halfCloseGrace && c.Closed.Load() }
	if r := c.Request; r != nil {
		w.Bytes = HeadBytes(r) + int(min(uint64(r.ContentLength), maxReadAhead)) // an unknown length is -1
	}
	return w
}

// HeadBytes estimates the memory of a request without its body.
func HeadBytes(r *http.Request) int {
	n := len(r.RequestURI)
	for name, values := range r.Header {
		for _, v := range values {
			n += fieldBytes + len(name) + len(v)
		}
	}
	return n
}
