//go:build release

package releases

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/integration/internal/harness"
)

const (
	floodConnections = 200
	floodRequests    = 125 // on each
)

// publicRequests are what a client without a credential can ask for. A flood takes the paths of a group in turn.
var publicRequests = map[string][]string{
	"the largest script": {"/pushd.js"},
	"embedded files":     pathsOf(api.StaticRoutes()),
	"the API's schema":   {"/openapi.json"},
	"the guide":          {"/docs/", "/docs/http-api", "/docs/console.png"},
	"searches":           {"/docs/?q=event", "/docs/missing"},
	"small responses":    {"/", "/console", "/docs", "/livez", "/readyz", "/startupz", "/up", "/v1/webpush"},
	"refusals":           {"/metrics", "/v1/events?topic=a", "/missing", "/app/key", "/apps/1/channels", "/v1/sources/a"},
}

func pathsOf(routes []api.Route) (paths []string) {
	for _, route := range routes {
		paths = append(paths, route.Path)
	}
	return paths
}

// TestUnreadPublicResponsesFitIntoAContainer logs the peak of each flood.
func TestUnreadPublicResponsesFitIntoAContainer(t *testing.T) {
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	for _, server := range []struct {
		name  string
		flags []string
		flood func(p *harness.Process, paths []string, coding string)
	}{
		{"HTTP2", nil, floodWithoutWindows},
		{"fallback", []string{"--http2-fallback"}, floodWithoutWindows},
		{"HTTP1", nil, floodWithPipelines},
	} {
		for name, paths := range publicRequests {
			for _, coding := range []string{"identity", "gzip"} {
				t.Run(server.name+"/"+name+"/"+coding, func(t *testing.T) {
					p := harness.NewNode(t, "n1", append(server.flags, "--partitions", "1", "--auth-hs256-key-file", key)...)
					harness.UseTLS(t, p)
					p.Run = func(cmd *exec.Cmd) error {
						cmd.Env = append(os.Environ(), goMemLimit)
						return cmd.Start()
					}
					p.Start()
					p.WaitReady()
					server.flood(p, paths, coding)
					peak, err := peakMiB(p)
					t.Logf("a peak of %.0f MiB", peak)
					if err != nil || peak > containerMiB {
						t.Errorf("got %.0f MiB and %v, want at most %d", peak, err, containerMiB)
					}
				})
			}
		}
	}
}

// sendOnEach writes the same bytes to many new connections, all at once.
func sendOnEach(p *harness.Process, protocol string, text []byte) (conns []net.Conn) {
	for range floodConnections {
		conns = append(conns, dial(p, protocol))
	}
	for _, conn := range conns {
		_, _ = conn.Write(text) // the node may close these
	}
	return conns
}

// floodWithoutWindows returns once every request has its headers or a reset, or its connection has ended.
func floodWithoutWindows(p *harness.Process, paths []string, coding string) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for _, conn := range sendOnEach(p, "h2", requestsWithoutWindow(paths, coding, floodRequests)) {
		waiting.Go(func() {
			_ = conn.SetDeadline(time.Now().Add(patience))
			frames, settled := http2.NewFramer(nil, bufio.NewReader(conn)), map[uint32]bool{}
			for len(settled) < floodRequests {
				frame, err := frames.ReadFrame()
				if err != nil {
					return
				}
				if h := frame.Header(); h.Type == http2.FrameHeaders || h.Type == http2.FrameRSTStream {
					settled[h.StreamID] = true
				}
			}
		})
	}
}

// floodWithPipelines gives the node time to fill the sockets, which nothing announces.
func floodWithPipelines(p *harness.Process, paths []string, coding string) {
	var text bytes.Buffer
	for i := range floodRequests {
		fmt.Fprintf(&text, "GET %s HTTP/1.1\r\nHost: node\r\nAccept-Encoding: %s\r\n\r\n", paths[i%len(paths)], coding)
	}
	sendOnEach(p, "http/1.1", text.Bytes())
	time.Sleep(2 * time.Second)
}
