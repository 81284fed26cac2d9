package peers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// browserPaths are the ways in which clients receive events over TLS. Browsers use all but the second.
var browserPaths = []crowd.BrowserPath{
	{Name: "WebSocket", Kind: crowd.WebSocket, HTTP2: false},
	{Name: "SSE over HTTP/1.1", Kind: crowd.SSE, HTTP2: false},
	{Name: "SSE over HTTP/2", Kind: crowd.SSE, HTTP2: true},
	{Name: "long poll over HTTP/2", Kind: crowd.LongPoll, HTTP2: true},
}

// BenchmarkHTTP2 measures the paths of browsers: TLS, and a connection for each subscriber. All crowds stay connected and
// take short turns, so that a change of the machine's speed affects each alike.
func BenchmarkHTTP2(b *testing.B) {
	const turnsPerRound, eventsPerTurn = 5, 3
	proc.DivideCPUs(b)
	nginx, module, err := peer.FindNchan()
	rig.Must(b, err)
	files := rig.NewCertificate(b)
	peers := append(peer.OverTLS(b, peer.HTTP2Variable+"=1"), peer.Nchan(nginx, module, &files))
	costs := report.NewTable(report.BrowsersSection, "Over TLS")
	var crowds []*crowd.Browsers
	for _, path := range browserPaths {
		for _, p := range peers {
			if s := p.Start(b); s.Serves(path.Kind) {
				crowds = append(crowds, gatherBrowsers(b, s, path, costs))
			} else {
				s.End()
			}
		}
	}
	for range turnsPerRound * rig.Rounds(b) {
		for _, c := range crowds {
			used := c.Server.Clock(b)
			for range eventsPerTurn {
				c.Deliver()
			}
			costs.Add(c.Path.Name+": µs of CPU per delivery", c.Server.Name, rig.Microseconds(c.Server.Clock(b)-used, eventsPerTurn*c.Size))
		}
	}
	memoryRows := len(costs.Loads) - len(browserPaths)
	costs.Loads = slices.Concat(costs.Loads[memoryRows:], costs.Loads[:memoryRows])
	costs.Write(b)
}

// gatherBrowsers connects a crowd to a new process, and records its memory.
func gatherBrowsers(b *testing.B, s *crowd.Server, path crowd.BrowserPath, costs *report.Table) *crowd.Browsers {
	b.Helper()
	const before = 100
	c, n := crowd.NewBrowsers(b, s, path), rig.Scaled(b, 1000)
	c.Gather(before)
	c.Deliver()
	live, resident := liveBytes(b, s), s.ProportionalBytes(b)
	c.Gather(n)
	costs.Add(path.Name+": KiB just after connecting", s.Name, float64(s.ProportionalBytes(b)-resident)/1024/float64(n))
	c.Deliver()
	costs.Add(path.Name+": KiB after garbage collection", s.Name, float64(liveBytes(b, s)-live)/1024/float64(n))
	return c
}

// liveBytes is what a Go server's objects and stacks occupy after a garbage collection. Nchan has no garbage.
func liveBytes(b *testing.B, s *crowd.Server) (sum int) {
	b.Helper()
	if s.Name == rig.NchanName {
		return s.ProportionalBytes(b)
	}
	var profile []byte
	for range 2 { // pools outlast one collection
		var err error
		profile, _, err = rig.Get("https://"+s.Addr+"/debug/pprof/heap?gc=1&debug=1", "text/plain")
		rig.Must(b, err)
	}
	for _, label := range []string{"# HeapAlloc = ", "# Stack = "} {
		_, rest, _ := strings.Cut(string(profile), label)
		var n int
		_, err := fmt.Sscan(rest, &n)
		rig.Must(b, err)
		sum += n
	}
	return sum
}
