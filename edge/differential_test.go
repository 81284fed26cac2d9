package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/edge/http1"
)

// requests are what clients, proxies and attackers send. None opens a stream.
var requests = []string{
	"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /livez HTTP/1.1\nHost: x\n\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length : 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nContent-Length: 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello!",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: +5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5, 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: identity\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: xchunked\r\n\r\n",
	"GET /livez HTTP/1.1\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nHost: x\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost:\r\n\r\n",
	"GET http://x/livez HTTP/1.1\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: a b\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\n folded: 1\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA: 1\r\n 2\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA: \x00\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\n: 1\r\n\r\n",
	"GET /livez HTTP/1.0\r\n\r\n",
	"GET /livez HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	"GET /livez HTTP/2.0\r\nHost: x\r\n\r\n",
	"GET /livez HTTP/1.1 \r\nHost: x\r\n\r\n",
	"GET  /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /livez\r\n\r\n",
	"GET livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET http://x/livez HTTP/1.1\r\nHost: y\r\n\r\n",
	"G@T /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /none HTTP/1.1\r\nHost: x\r\n\r\n",
	"OPTIONS /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n",
	"POST /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello",
	"POST /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nContent-Length: 17\r\n\r\n{\"max_events\":10}",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nContent-Length: 17\r\nExpect: 100-continue\r\n\r\n{\"max_events\":10}",
	"POST /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 7\r\nExpect: 100-continue\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nContent-Length: 17\r\nExpect: 200-ok\r\n\r\n{\"max_events\":10}",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n8\r\n{\"max_ev\r\n9;x=1\r\nents\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11 \r\n{\"max_events\":10}\r\n0\r\nA: b\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11\n{\"max_events\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11\r\n{\"max_events\":10}x\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0x11\r\n{\"max_events\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n-1\r\n\r\n0\r\n\r\n",
	"GET /v1/events?topic=a HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /v1/events?topic=a&after=C1 HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /v1/events?topic=a&after=C1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
	"GET /v1/events?topic=a&after=C1 HTTP/1.1\nHost: x\n\n",
	"GET /v1/events?topic=a&wait=1s HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello",
	"GET /v1/events?topic=a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
	"GET /v1/events?topic=a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	// A proxy and a server may disagree where these end:
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding:\x0bchunked\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: \"chunked\"\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: CHUNKED\r\n\r\n0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 0x5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length:\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 5 \r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 05\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: -0\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999999999999\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nContent_Length: 5\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\n\tContent-Length: 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA: b\rContent-Length: 5\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA: b\nContent-Length: 5\r\n\r\nhello",
	"GET /livez HTTP/1.1\r\nHost: x\r\nA\x00: b\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x\r\n\u00e4: b\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n10000000000000011\r\n{\"max_events\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11;\n{\"max_events\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11\r\n{\"max_events\":10}\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11\r\n{\"max_events\":10}\r\n0\r\nContent-Length: 5\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n11\r\n{\"max_events\":10}\r\n0\n\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n011\r\n{\"max_events\":10}\r\n00\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n 11\r\n{\"max_events\":10}\r\n0\r\n\r\n",
	"PUT /v1/policies/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1_1\r\n{\"max_events\":10}\r\n0\r\n\r\n",
	"GET /livez HTTP/1.2\r\nHost: x\r\n\r\n",
	"GET /livez HTTP/01.1\r\nHost: x\r\n\r\n",
	"GET /livez http/1.1\r\nHost: x\r\n\r\n",
	"get /livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET\t/livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /livez\tHTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /li vez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /%zz HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /\x00 HTTP/1.1\r\nHost: x\r\n\r\n",
	"OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET * HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET //x/livez HTTP/1.1\r\nHost: x\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x, y\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: x/y\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost : x\r\n\r\n",
	"\r\n\r\nGET /livez HTTP/1.1\r\nHost: x\r\n\r\n",
}

// lastRequest is a request after which the connection is closed.
const lastRequest = "GET /v1/none HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"

var statusLine = regexp.MustCompile(`HTTP/1\.[01] ([2-5]\d\d) `)

// statuses sends pieces and returns the status of each answer. ended is false if the
// server waits for more.
func statuses(conn net.Conn, pieces ...string) (list []string, ended bool) {
	_ = conn.SetReadDeadline(time.Now().Add(time.Hour))
	go func() {
		for _, p := range pieces {
			if _, err := io.WriteString(conn, p); err != nil {
				return
			}
		}
	}()
	out, err := io.ReadAll(conn)
	for _, m := range statusLine.FindAllSubmatch(out, -1) {
		list = append(list, string(m[1]))
	}
	return list, !errors.Is(err, os.ErrDeadlineExceeded)
}

// oneConn is a listener that returns one connection.
type oneConn struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
func (l *oneConn) Close() error   { close(l.closed); return nil }
func (l *oneConn) Addr() net.Addr { return &net.TCPAddr{} }

// wantSame checks that the loops and net/http answer the same bytes with the same
// statuses. If a body is missing, net/http waits for it before it answers; the loops do
// not.
func wantSame(t *testing.T, pieces ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &silent{}
		r.move("C1")
		s := serverOf(r, Options{Policies: memoryPolicies{}})
		here, there := net.Pipe()
		l := &oneConn{make(chan net.Conn, 1), make(chan struct{})}
		l.conns <- there
		reference := &http.Server{Handler: s, MaxHeaderBytes: http1.MaxHeaderBytes, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout}
		go func() { _ = reference.Serve(l) }()
		want, ended := statuses(here, pieces...)
		_ = here.Close()
		_ = reference.Shutdown(context.Background())
		_ = s.Shutdown(context.Background())

		got, _ := statuses(pipeInto(t, serverOf(r, Options{Policies: memoryPolicies{}})), pieces...)
		if last := len(got) - 1; last >= 0 && last < len(want) && strings.Contains(strings.Join(pieces, ""), "CONNECT ") {
			want = want[:last+1] // before Go 1.27, net/http keeps the connection after a CONNECT
		}
		if ended && !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v as of net/http", pieces, got, want)
		}
		time.Sleep(time.Minute) // for what has a deadline
	})
}

func TestTheLoopsAnswerAsNetHTTPDoes(t *testing.T) {
	for i, request := range requests {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			wantSame(t, request, lastRequest)
			wantSame(t, request+request+request+request+lastRequest) // the loop remembers heads that it has seen twice
			wantSame(t, requests[0]+request+lastRequest)
			var pieces []string
			for at := range len(request) {
				pieces = append(pieces, request[at:at+1])
			}
			wantSame(t, append(pieces, lastRequest)...)
		})
	}
}

func FuzzTheLoopsAnswerAsNetHTTPDoes(f *testing.F) {
	for _, request := range requests {
		f.Add(request, uint(len(request)/2))
	}
	f.Fuzz(func(t *testing.T, request string, at uint) {
		if strings.Contains(request, "1.0") {
			return // net/http finds "keep-alive" within other words
		}
		if strings.Contains(request, "wait") || strings.Contains(request, "ccept") || strings.Contains(request, "pgrade") || strings.Contains(request, "PRI") {
			return // a stream does not end
		}
		if lower := strings.ToLower(request); strings.Contains(lower, "content-length") && strings.Contains(lower, "transfer-encoding") {
			return // net/http keeps the connection: see TestNothingIsReadAfterARequestOfTwoLengths
		}
		cut := int(at % uint(len(request)+1))
		wantSame(t, request[:cut], request[cut:], lastRequest)
	})
}

// TestNothingIsReadAfterARequestOfTwoLengths sends bytes that are one request for some proxies, and two for net/http.
func TestNothingIsReadAfterARequestOfTwoLengths(t *testing.T) {
	for _, request := range []string{
		"GET /livez HTTP/1.1\r\nHost: x\r\nContent-Length: 90\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"GET /v1/events?topic=a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nContent-Length: 90\r\n\r\n0\r\n\r\n",
		"POST /v1/topics/a/events HTTP/1.1\r\nHost: x\r\ncontent-length: 90\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n",
		"GET /livez HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n",
	} {
		r := newSite(t).raw()
		if got, ended := statuses(r.conn, request+lastRequest); len(got) != 1 || got[0][0] != '2' || !ended {
			t.Errorf("%q: got answers %v, want one, and the end of the connection", request, got)
		}
	}
}
