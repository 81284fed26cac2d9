package peers

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
)

const browsersSection = "browsers"

// browserPaths are the ways in which clients receive events over TLS. Browsers use all but the second.
var browserPaths = []browserPath{
	{"WebSocket", webSocket, false},
	{"SSE over HTTP/1.1", sse, false},
	{"SSE over HTTP/2", sse, true},
	{"long poll over HTTP/2", longPoll, true},
}

type browserPath struct {
	name  string
	kind  kind
	http2 bool
}

// BenchmarkHTTP2 measures the paths of browsers: TLS, and a connection for each subscriber. All crowds stay connected and
// take short turns, so that a change of the machine's speed affects each alike.
func BenchmarkHTTP2(b *testing.B) {
	const turnsPerRound, eventsPerTurn = 5, 3
	divide(b)
	nginx, module, err := findNchan()
	must(b, err)
	files := newCertificate(b)
	peers := append(peersOverTLS(b, http2Variable+"=1"), nchanModule(nginx, module, &files))
	costs := newTable(browsersSection, "Over TLS")
	var crowds []*browserCrowd
	for _, path := range browserPaths {
		for _, p := range peers {
			if s := p.start(b); s.serves(path.kind) {
				crowds = append(crowds, gatherBrowsers(b, s, path, costs))
			} else {
				s.end()
			}
		}
	}
	for range turnsPerRound * rounds(b) {
		for _, c := range crowds {
			used := c.server.clock(b)
			for range eventsPerTurn {
				c.deliver()
			}
			costs.add(c.path.name+": µs of CPU per delivery", c.server.name, microseconds(c.server.clock(b)-used, eventsPerTurn*c.size))
		}
	}
	memoryRows := len(costs.loads) - len(browserPaths)
	costs.loads = slices.Concat(costs.loads[memoryRows:], costs.loads[:memoryRows])
	costs.write(b)
}

// gatherBrowsers connects a crowd to a new process, and records its memory.
func gatherBrowsers(b *testing.B, s *server, path browserPath, costs *table) *browserCrowd {
	b.Helper()
	const before = 100
	c, n := newBrowserCrowd(b, s, path), scaled(b, 1000)
	c.gather(before)
	c.deliver()
	live, resident := liveBytes(b, s), s.proportionalBytes(b)
	c.gather(n)
	costs.add(path.name+": KiB just after connecting", s.name, float64(s.proportionalBytes(b)-resident)/1024/float64(n))
	c.deliver()
	costs.add(path.name+": KiB after garbage collection", s.name, float64(liveBytes(b, s)-live)/1024/float64(n))
	return c
}

// liveBytes is what a Go server's objects and stacks occupy after a garbage collection. Nchan has no garbage.
func liveBytes(b *testing.B, s *server) (sum int) {
	b.Helper()
	if s.name == nchanName {
		return s.proportionalBytes(b)
	}
	var profile []byte
	for range 2 { // pools outlast one collection
		var err error
		profile, _, err = get("https://"+s.addr+"/debug/pprof/heap?gc=1&debug=1", "text/plain")
		must(b, err)
	}
	for _, label := range []string{"# HeapAlloc = ", "# Stack = "} {
		_, rest, _ := strings.Cut(string(profile), label)
		var n int
		_, err := fmt.Sscan(rest, &n)
		must(b, err)
		sum += n
	}
	return sum
}

// requestOverTLS returns a server's request for topic 0.
func requestOverTLS(s *server, k kind, after string) (*http.Request, error) {
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(s.open(k, 0, after))))
	if err == nil {
		r.URL.Scheme, r.URL.Host, r.Host, r.RequestURI = "https", s.addr, s.addr, ""
	}
	return r, err
}

// publishBesideTLS publishes to topic 0 of a server whose clients use TLS.
func publishBesideTLS(b *testing.B, s *server, event []byte) {
	b.Helper()
	if s.serves(post) {
		r, err := requestOverTLS(s, post, "")
		must(b, err)
		resp, err := httpClient.Post(r.URL.String(), "application/json", bytes.NewReader(event))
		must(b, err)
		_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is used again
		must(b, resp.Body.Close())
		return
	}
	conn, err := net.Dial("tcp", s.publish.addr)
	must(b, err)
	defer conn.Close()
	_, err = conn.Write(s.publish.appendAll(nil, []int{0}, [][]byte{event}))
	must(b, err)
}
