//go:build release

package releases

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/lag"
	"github.com/pushd/pushd/protocol"
)

const (
	clientMemory = 48 << 20
	diskMiB      = 1000
	lowDiskMiB   = 150 // between the minimum, which is a tenth of the disk, and twice that
)

// condition is something that happens to a cluster while ordinary clients use its first node.
type condition struct {
	name    string
	sizes   []int            // of the cluster
	flags   []string         // of every node
	diskMiB int              // of every node; 0 means diskMiB
	hasKeys bool             // the nodes require a token, which the clients have
	clients []ordinaryClient // beside the usual ones

	begin  func(*trial) // optional: before clients arrive
	last   func(*trial) // while they arrive
	finish func(*trial) // optional: while their last attempts are under way
}

var (
	bothSizes   = []int{1, 3}
	smallBudget = []string{"--max-client-memory", fmt.Sprint(clientMemory)}
	largeEvents = ordinaryClient{"feed of large events", 1, 50 * time.Millisecond, publishing("feed", 200_000)}
	uploaders   = []ordinaryClient{
		{"large publish", 1, 500 * time.Millisecond, publishing("feed", 200_000)},
		{"refused upload", 1, time.Second, (*route).uploadWithBadToken},
	}
	expiringFeeds = []ordinaryClient{
		{"first expiring feed", 1, 100 * time.Millisecond, publishing("feed.a", 200_000)},
		{"second expiring feed", 1, 100 * time.Millisecond, publishing("feed.b", 200_000)},
		{"third expiring feed", 1, 100 * time.Millisecond, publishing("feed.c", 200_000)},
	}
)

var conditions = []condition{
	{name: "client memory at 80%", sizes: bothSizes, flags: smallBudget, begin: fillingMemory(0.8), last: lasting(7 * time.Second)},
	{name: "client memory at 100%", sizes: bothSizes, flags: smallBudget, begin: fillingMemory(1), last: lasting(7 * time.Second)},
	{name: "clients that never read a script", sizes: bothSizes, last: neverReading("/pushd.js")},
	{name: "clients that never read the guide", sizes: []int{1}, last: neverReading("/openapi.json")},
	{name: "clients that never read events", sizes: bothSizes, begin: storeLargePage, last: neverReading("/v1/topics/page/events")},
	{name: "unfinished uploads without credentials", sizes: bothSizes, hasKeys: true, clients: uploaders, last: neverFinishing},
	{name: "nearly full disks", sizes: bothSizes, clients: []ordinaryClient{largeEvents}, begin: fillDisks, last: lasting(25 * time.Second)},
	{name: "a small disk under steady expiry", sizes: []int{1}, diskMiB: 2000, clients: expiringFeeds, begin: expireFeeds, last: narrowDisk},
	{name: "all disks slow", sizes: bothSizes, last: func(s *trial) { slowDown(s.syncs) }},
	{name: "another node's disk slow", sizes: []int{3}, last: func(s *trial) { slowDown(s.syncs[1:2]) }},
	{name: "another node drains", sizes: []int{3}, last: drainAnother},
	// The balancer has stopped sending requests, but polls and pulls still wait.
	{name: "the node drains", sizes: bothSizes, last: lasting(2600 * time.Millisecond), finish: func(s *trial) { s.nodes[0].Stop() }},
}

func lasting(d time.Duration) func(*trial) { return func(*trial) { time.Sleep(d) } }

// fillingMemory adds idle subscribers until a share of the first node's budget is in use.
func fillingMemory(share float64) func(*trial) {
	return func(s *trial) {
		p, topics := s.nodes[0], 0
		p.WaitUpTo(harness.SlowWithin, "the use of client memory", func() error {
			metrics, err := p.Get("/metrics")
			if err != nil {
				return err
			}
			used, err := numberAfter(string(metrics), "pushd_client_memory_bytes ")
			if err != nil || used >= share*clientMemory {
				return err
			}
			const mostPerSubscriber = 32 << 10
			for range 4 + int(share*clientMemory-used)/mostPerSubscriber {
				var query strings.Builder
				for range 64 {
					topics++
					fmt.Fprintf(&query, "&topic=idle.%0100d", topics)
				}
				_, err = s.routes[0].open(s.t.Context(), http.MethodGet, "/v1/events?after=latest"+query.String(), "", "Accept", "text/event-stream")
			}
			return fmt.Errorf("%.0f bytes are in use; the last subscriber got %v", used, err)
		})
	}
}

func storeLargePage(s *trial) {
	for range 4 {
		s.nodes[0].Store("page", strings.Repeat("x", 50_000))
	}
}

// neverReading has 200 HTTP/2 connections and 20 with HTTP/1.1 request a path 40 times, all at once. They read
// nothing, and leave after a while.
func neverReading(path string) func(*trial) {
	const withHTTP2, withHTTP1, requests = 200, 20, 40
	return func(s *trial) {
		pending := map[net.Conn][]byte{}
		for range withHTTP2 {
			pending[dial(s.nodes[0], "h2")] = requestsWithoutWindow([]string{path}, "identity", requests)
		}
		for range withHTTP1 {
			pending[dial(s.nodes[0], "http/1.1")] = bytes.Repeat([]byte("GET "+path+" HTTP/1.1\r\nHost: node\r\n\r\n"), requests)
		}
		sendAndLinger(pending)
	}
}

// neverFinishing has HTTP/2 connections without a credential begin publishes whose bodies never arrive. Some
// connections have many of them, and many have a few.
func neverFinishing(s *trial) {
	head := []string{":method", "POST", ":scheme", "https", ":authority", "node", ":path", "/v1/topics/news/events", "content-length", "900000"}
	pending := map[net.Conn][]byte{}
	for connections, requests := range map[int]int{200: 125, 800: 6} {
		text := http2Requests(slices.Repeat([][]string{head}, requests), false)
		for range connections {
			pending[dial(s.nodes[0], "h2")] = text
		}
	}
	sendAndLinger(pending)
}

// sendAndLinger writes to each connection, reads nothing, and closes all after a while.
func sendAndLinger(pending map[net.Conn][]byte) {
	for conn, text := range pending {
		_, _ = conn.Write(text) // the node may close these
	}
	time.Sleep(6 * time.Second)
	for conn := range pending {
		_ = conn.Close()
	}
	time.Sleep(2 * time.Second)
}

// dial connects to a node until the test ends.
func dial(p *harness.Process, protocol string) net.Conn {
	config := p.Trust.Clone()
	config.NextProtos = []string{protocol}
	conn, err := tls.Dial("tcp", p.Client, config)
	if err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { _ = conn.NetConn().Close() })
	return conn
}

// requestsWithoutWindow returns the start of an HTTP/2 connection on which the node can send no response body. Its n
// requests take the paths in turn.
func requestsWithoutWindow(paths []string, coding string, n int) []byte {
	var heads [][]string
	for i := range n {
		heads = append(heads, []string{":method", "GET", ":scheme", "https", ":authority", "node", ":path", paths[i%len(paths)], "accept-encoding", coding})
	}
	return http2Requests(heads, true, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
}

// http2Requests returns the start of an HTTP/2 connection with a request for each list of names and values. Unless they
// are complete, the requests announce a body.
func http2Requests(heads [][]string, complete bool, settings ...http2.Setting) []byte {
	out := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(out, nil)
	_ = frames.WriteSettings(settings...)
	var block bytes.Buffer
	fields := hpack.NewEncoder(&block)
	for i, head := range heads {
		block.Reset()
		for field := range slices.Chunk(head, 2) {
			_ = fields.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: uint32(2*i + 1), BlockFragment: block.Bytes(), EndStream: complete, EndHeaders: true})
	}
	return out.Bytes()
}

// fillDisks keeps every disk nearly full, whatever its node writes or removes.
func fillDisks(s *trial) {
	for _, p := range s.nodes {
		fill := func() {
			err := disks.LeaveFree(p.Dir, lowDiskMiB)
			if err != nil {
				s.t.Errorf("fill the disk of %s: %v", p.Name, err)
			}
		}
		fill()
		s.inBackground(50*time.Millisecond, fill)
	}
}

func expireFeeds(s *trial) { s.nodes[0].Put("/v1/policies/feed.*", `{"max_age":"4s"}`) }

// narrowDisk lets the node gather garbage while space is ample. Another program then takes the same amount from every
// build, so a node that keeps more, or frees it later, rejects events.
func narrowDisk(s *trial) {
	const stepMiB, steps = 125, 10
	time.Sleep(30 * time.Second)
	stored, err := s.nodes[0].Get("/v1/topics/feed.a")
	var feed protocol.TopicInfo
	if err == nil {
		err = json.Unmarshal(stored, &feed)
	}
	if err != nil || feed.LastOffset < 400 { // more than a segment
		s.t.Fatalf("the machine is too busy for this load: a feed has %d events, error %v", feed.LastOffset, err)
	}
	filler, err := os.Create(filepath.Join(filepath.Dir(s.nodes[0].Dir), "filler"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer filler.Close()
	for step := range int64(steps) {
		err = syscall.EINTR
		for err == syscall.EINTR {
			err = syscall.Fallocate(int(filler.Fd()), 0, step*stepMiB<<20, stepMiB<<20)
		}
		if err != nil {
			s.t.Fatalf("take disk space: %v", err)
		}
		time.Sleep(time.Second)
	}
	time.Sleep(15 * time.Second)
}

// slowDown makes syncs slow for long enough to count as a stall, then one of them much slower, and finally prompt again.
func slowDown(syncs []*lag.Syncs) {
	const ms = time.Millisecond
	for _, phase := range []struct{ delay, lasts time.Duration }{
		{100 * ms, 2000 * ms}, {600 * ms, 6000 * ms}, {700 * ms, 5000 * ms}, {3000 * ms, 2000 * ms}, {600 * ms, 7000 * ms}, {0, 5000 * ms},
	} {
		for _, disk := range syncs {
			disk.SetDelay(phase.delay)
		}
		time.Sleep(phase.lasts)
	}
}

func drainAnother(s *trial) {
	time.Sleep(2 * time.Second)
	s.nodes[1].Stop()
	time.Sleep(4 * time.Second)
}
