//go:build ci

package receivers

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// gate is the network between the nodes and the receivers of answers.
type gate struct {
	urls []string // one per node

	passing sync.RWMutex    // held for reading by each request, and for writing while the gate is closed
	open    context.Context // ends when it closes
	cut     context.CancelFunc
}

func startGate(t *testing.T, nodes []*harness.Process) *gate {
	g := &gate{}
	g.open, g.cut = context.WithCancel(context.Background())
	for _, node := range nodes {
		forward := newForwarder(node.Client)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			g.passing.RLock()
			defer g.passing.RUnlock()
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(g.open, cancel)()
			forward.ServeHTTP(w, r.WithContext(ctx))
		}))
		t.Cleanup(server.Close)
		g.urls = append(g.urls, server.URL)
	}
	t.Cleanup(func() { g.cut() })
	return g
}

// whileClosed breaks every connection, and holds new requests until f has returned.
func (g *gate) whileClosed(f func()) {
	g.cut()
	g.passing.Lock()
	defer g.passing.Unlock()
	g.open, g.cut = context.WithCancel(context.Background())
	f()
}

// newForwarder returns a proxy that neither buffers a response nor hides that it broke off.
func newForwarder(address string) *httputil.ReverseProxy {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	forward.FlushInterval = -1
	forward.ErrorLog = log.New(io.Discard, "", 0) // clients disconnect at any moment
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	return forward
}
