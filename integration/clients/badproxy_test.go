//go:build ci

package clients

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// The faults that a badProxy can have; testdata/badnetwork.json says what they do.
const (
	faultLost    = "lost"
	faultSilence = "silence"
	faultUpgrade = "upgrade"
	faultBuffer  = "buffer"
	faultPlain   = "plain"
	faultReset   = "reset"
)

// badProxy is an HTTP proxy that gives each request to the next of several nodes,
// until it is told to have a fault.
type badProxy struct {
	url     string
	forward *httputil.ReverseProxy
	turn    atomic.Int64

	mu    sync.Mutex // guards what follows
	fault string
	flow  chan struct{} // closed while bytes pass
	conns map[*badConn]struct{}
}

// openGate lets everything pass.
var openGate = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func startBadProxy(t *testing.T, nodes []*harness.Process) *badProxy {
	t.Helper()
	p := &badProxy{flow: openGate, conns: map[*badConn]struct{}{}}
	p.forward = &httputil.ReverseProxy{
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0),
		Transport:     &http.Transport{},
		Rewrite: func(r *httputil.ProxyRequest) {
			node := nodes[p.turn.Add(1)%int64(len(nodes))]
			r.SetURL(&url.URL{Scheme: "http", Host: node.Client})
			r.Out.Host = r.In.Host
		},
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.url = "http://" + listener.Addr().String()
	server := &http.Server{Handler: p, ErrorLog: p.forward.ErrorLog}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(&badListener{listener, p})
	}()
	t.Cleanup(func() {
		_ = server.Close()
		<-served
	})
	return p
}

func (p *badProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.has(faultUpgrade, faultPlain) { // as a proxy does that nobody has told of WebSockets
		r.Header.Del("Upgrade")
		r.Header.Del("Connection")
	}
	if strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
		w = &heldWriter{ResponseWriter: w, proxy: p}
	}
	p.forward.ServeHTTP(w, r)
}

func (p *badProxy) has(faults ...string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(faults, p.fault)
}

// begin gives the proxy a fault.
func (p *badProxy) begin(fault string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
	switch fault {
	case faultSilence, faultLost:
		p.flow = make(chan struct{})
		for c := range p.conns {
			c.flow.Store(&p.flow)
		}
	case faultUpgrade, faultPlain, faultReset:
		for c := range p.conns {
			c.reset()
		}
	}
}

// end takes the fault away. Connections that were lost stay so.
func (p *badProxy) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault == faultSilence {
		close(p.flow)
	}
	p.flow, p.fault = openGate, ""
}

type badListener struct {
	net.Listener
	proxy *badProxy
}

func (l *badListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if b := l.proxy.take(c); b != nil {
			return b, nil
		}
	}
}

// take takes a new connection, or resets it.
func (p *badProxy) take(c net.Conn) *badConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := &badConn{Conn: c, proxy: p, closed: make(chan struct{})}
	flow := p.flow
	b.flow.Store(&flow)
	if p.fault == faultReset {
		b.reset()
		return nil
	}
	p.conns[b] = struct{}{}
	return b
}

// badConn is a client's connection to the proxy.
type badConn struct {
	net.Conn
	proxy  *badProxy
	flow   atomic.Pointer[chan struct{}] // closed while bytes pass
	once   sync.Once
	closed chan struct{}
}

// pass waits until bytes pass; false if the connection is closed before.
func (c *badConn) pass() bool {
	select {
	case <-*c.flow.Load():
		return true
	case <-c.closed:
		return false
	}
}

func (c *badConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.pass() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *badConn) Write(b []byte) (int, error) {
	if !c.pass() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *badConn) Close() error {
	c.proxy.mu.Lock()
	delete(c.proxy.conns, c)
	c.proxy.mu.Unlock()
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// reset closes the connection by a RST.
func (c *badConn) reset() {
	_ = c.Conn.(*net.TCPConn).SetLinger(0)
	c.once.Do(func() { close(c.closed) })
	_ = c.Conn.Close()
}

// heldWriter holds a stream back while the proxy buffers.
type heldWriter struct {
	http.ResponseWriter
	proxy *badProxy
	held  []byte
}

func (w *heldWriter) Write(b []byte) (int, error) {
	w.held = append(w.held, b...)
	if w.proxy.has(faultBuffer, faultPlain) {
		return len(b), nil
	}
	_, err := w.ResponseWriter.Write(w.held)
	w.held = w.held[:0]
	return len(b), err
}

// FlushError is called by ReverseProxy after each write.
func (w *heldWriter) FlushError() error {
	if w.proxy.has(faultBuffer, faultPlain) {
		return nil
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}
