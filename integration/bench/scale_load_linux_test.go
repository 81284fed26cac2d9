package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
)

// scaleMark is the payload whose deliveries the scale benchmarks count.
const scaleMark = "scale-mark"

// scaleLoad drives real nodes and measures their CPU time, which other processes disturb less than elapsed time.
type scaleLoad struct {
	b     *testing.B
	nodes []*harness.Process
	node  *harness.Process // takes publishes
	front *harness.Process // takes subscribers

	sockets               []net.Conn
	reading               sync.WaitGroup
	subscribed, delivered atomic.Int64
}

func newScaleLoad(b *testing.B, edge bool, args ...string) *scaleLoad {
	p := harness.StartNode(b, "n1", args...)
	l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
	if edge {
		l.front = harness.StartNode(b, "edge", "join", p.Gossip, "--role", "edge")
		l.nodes = append(l.nodes, l.front)
	}
	l.publish(30, numberedTopic("warm.%d"))
	return l
}

func (l *scaleLoad) close() {
	for _, p := range l.nodes {
		p.Kill()
	}
	for _, c := range l.sockets {
		_ = c.Close()
	}
	l.reading.Wait()
}

func numberedTopic(format string) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, i) }
}

// cpu returns the milliseconds of CPU time that the nodes use during work.
func (l *scaleLoad) cpu(work func()) float64 {
	used := func() (ns int64) {
		for _, p := range l.nodes {
			var t unix.Timespec
			if err := unix.ClockGettime(int32(^p.Cmd.Process.Pid<<3|2), &t); err != nil { // as clock_getcpuclockid(3) computes it
				l.b.Fatal(err)
			}
			ns += t.Nano()
		}
		return ns
	}
	before := used()
	work()
	return float64(used()-before) / 1e6
}

// heap returns the live heap of the nodes in MiB.
func (l *scaleLoad) heap() (total float64) {
	for _, p := range l.nodes {
		p.Ask(http.MethodGet, "/debug/pprof/heap?gc=1", "") // pools outlast one collection
		_, profile := p.Ask(http.MethodGet, "/debug/pprof/heap?gc=1&debug=1", "")
		_, rest, _ := strings.Cut(profile, "# HeapAlloc = ")
		var live float64
		if _, err := fmt.Sscan(rest, &live); err != nil {
			l.b.Fatalf("heap profile of %s: %v", p.Name, err)
		}
		total += live / (1 << 20)
	}
	return total
}

// publish stores n events without ids, in batches.
func (l *scaleLoad) publish(n int, topic func(int) string) {
	for i := 0; i < n; {
		var batch []map[string]string
		for ; i < n && len(batch) < 1000; i++ {
			batch = append(batch, map[string]string{"topic": topic(i), "type": fmt.Sprint("t", i), "data": scaleMark})
		}
		body, _ := json.Marshal(batch)
		l.publishBatch("application/json", string(body))
	}
}

// publishBatch stores a batch of events.
func (l *scaleLoad) publishBatch(contentType, batch string) {
	status, response, err := l.node.Do(l.b.Context(), http.MethodPost, "/v1/events", batch, "Content-Type", contentType)
	if err != nil || status != http.StatusOK || bytes.Contains(response, []byte(`"error"`)) {
		l.b.Fatalf("publish: %d, %v: %.300s", status, err, response)
	}
}

// subscribe sends n commands over WebSockets, so many on each, and waits for their confirmations.
func (l *scaleLoad) subscribe(path string, n, each int, command func(int) string) {
	for i := range n {
		if i%each == 0 {
			l.connect(path)
		}
		if err := wsutil.WriteClientText(l.sockets[len(l.sockets)-1], []byte(command(i))); err != nil {
			l.b.Fatal(err)
		}
	}
	l.await("subscriptions", &l.subscribed, n)
}

// subscribeTo is subscribe for the native protocol. fields is a format for the subscription's number.
func (l *scaleLoad) subscribeTo(n, each int, fields string) {
	l.subscribe("/v1/events", n, each, func(i int) string { return fmt.Sprintf(`{"id":%d,"subscribe":{%s}}`, i+1, fmt.Sprintf(fields, i)) })
}

func (l *scaleLoad) connect(path string) { l.connectWith(path, nil) }

func (l *scaleLoad) connectWith(path string, header http.Header) {
	dialer := ws.Dialer{Header: ws.HandshakeHeaderHTTP(header)}
	if strings.HasPrefix(path, "/v1/") {
		dialer.Protocols = []string{"pushd.v1.json"}
	}
	c, buffered, _, err := dialer.Dial(l.b.Context(), "ws://"+l.front.Client+path)
	if err != nil {
		l.b.Fatal(err)
	}
	socket := struct {
		io.Reader
		io.Writer
	}{c, c}
	if buffered != nil {
		socket.Reader = buffered
	}
	l.sockets = append(l.sockets, c)
	l.reading.Go(func() {
		for {
			text, err := wsutil.ReadServerText(socket)
			switch head := text[:min(len(text), 1024)]; {
			case err != nil:
				return
			case bytes.Contains(head, []byte(scaleMark)):
				l.delivered.Add(1)
			case bytes.Contains(head, []byte(`"subscribed"`)), bytes.Contains(head, []byte("subscription_succeeded")):
				l.subscribed.Add(1)
			}
		}
	})
}

// await waits until a counter has reached n, and deducts n.
func (l *scaleLoad) await(what string, counter *atomic.Int64, n int) {
	l.front.Wait(what, func() error {
		if got := counter.Load(); got < int64(n) {
			return fmt.Errorf("got %d of %d", got, n)
		}
		return nil
	})
	counter.Add(-int64(n))
}

// deliver publishes n events that have one subscriber each, and waits for them.
func (l *scaleLoad) deliver(n int, topic func(int) string) {
	l.publish(n, topic)
	l.await("deliveries", &l.delivered, n)
}

// catchUp polls until it is up to date, and requires that there is nothing to read.
func (l *scaleLoad) catchUp(topics, after string) (cursor string) {
	for {
		page := l.front.Page(topics + "&after=" + after)
		if len(page.Events)+len(page.Gaps) > 0 {
			l.b.Fatalf("%s: got %d events and %d gaps, want none", topics, len(page.Events), len(page.Gaps))
		}
		if after = page.Cursor; page.UpToDate {
			return after
		}
	}
}

// rest waits until the nodes have finished their background work.
func (l *scaleLoad) rest() {
	l.node.Wait("idleness", func() error {
		if used := l.cpu(func() { <-time.After(300 * time.Millisecond) }); used > 10 {
			return fmt.Errorf("%.0f ms of CPU in 300 ms", used)
		}
		return nil
	})
}

func (l *scaleLoad) putPolicies(from, to int) {
	for i := from; i < to; i++ {
		l.node.Put(fmt.Sprintf("/v1/policies/tenant.%d.**", i), `{"max_events":50}`)
	}
}
