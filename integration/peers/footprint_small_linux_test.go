package peers

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	smallMiB     = 256
	smallSockets = 2000
	smallRate    = 500
)

// smallCluster is three nodes with default settings and the limits of a small machine. Each event of its load goes to a
// WebSocket, a webhook and a consumer.
type smallCluster struct {
	b          *testing.B
	nodes      []*peer.Agent
	client     *client.Client // of all nodes
	publishing background
	minute     int

	stored, received atomic.Int64
	bulk             atomic.Int64 // stored events besides that load
	called, consumed idSet
}

// idSet counts distinct ids, since webhooks and consumers may get an event twice.
type idSet struct {
	seen  sync.Map
	count atomic.Int64
}

func (s *idSet) add(id string) {
	_, repeated := s.seen.LoadOrStore(id, true)
	if !repeated {
		s.count.Add(1)
	}
}

var smallHeads = []string{"Minutes", "events per second", "% of a core", "peak MiB of live heap", "peak MiB resident", "nodes that warn"}

// measureSmallMachines runs the load for 30 minutes, and kills a node every five. In the last five, the nodes also
// rewrite a full segment of each partition. It fails if an event is lost, or if a node's resident memory ever exceeds
// the machine's.
func measureSmallMachines(b *testing.B) {
	c := startSmallCluster(b)
	defer c.publishing.stop()
	var rows [][]string
	for period := range 6 {
		if period > 0 {
			c.nodes[period%2].Restart(b) // the third node ages
		}
		if period == 5 {
			c.eraseFirstEvents()
		}
		row, peak := c.measure(5)
		if peak > smallMiB {
			b.Errorf("got %.0f MiB of resident memory, want at most %d", peak, smallMiB)
		}
		rows = append(rows, row)
	}
	c.finish(rows)
}

// rampSmallMachines adds events without subscribers at a rising rate, and kills a node before each step. Since ids have a
// limit, the last step overloads the nodes with a new topic per event.
func rampSmallMachines(b *testing.B) {
	c := startSmallCluster(b)
	defer c.publishing.stop()
	var rows [][]string
	for _, step := range []struct{ rate, topics int }{{2000, 2000}, {4000, 2000}, {8000, 2000}, {16_000, 2000}, {4000, math.MaxInt}} {
		c.nodes[0].Restart(b)
		more := background{b: b}
		more.start(func(stop func() bool) error {
			return spreadLoad("bulk", step.topics, 200, step.rate).run(b.Context(), pushdStore{c.client}, &c.bulk, stop)
		})
		row, _ := c.measure(3)
		more.stop()
		rows = append(rows, row)
	}
	c.finish(rows)
}

func startSmallCluster(b *testing.B) *smallCluster {
	c := &smallCluster{b: b, publishing: background{b: b}}
	c.nodes, c.client = cluster.StartThree(b, rig.PushdBinary, func() peer.AgentOptions {
		o := withMemory(b, smallMiB*proc.MiB)
		o.Flags = []string{"--webhook-allow-private", "--webhook-allow-http", "--webhook-no-verify"}
		return o
	})
	load, topics, readers := spreadLoad("users", smallSockets, 200, smallRate), []string{"users.*"}, &background{b: b}
	b.Cleanup(readers.stop)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { c.called.add(r.Header.Get("Pushd-Event-Id")) }))
	b.Cleanup(endpoint.Close)
	_, err := c.client.Admin().AddWebhook(b.Context(), protocol.WebhookSpec{URL: endpoint.URL, Topics: topics, After: "earliest"})
	rig.Must(b, err)
	_, err = c.client.Admin().PutConsumer(b.Context(), "worker", protocol.ConsumerSpec{Topics: topics, After: "earliest"})
	rig.Must(b, err)
	readers.startUntilEnd(func() error {
		return c.client.Consume(b.Context(), "worker", func(_ context.Context, e client.LeasedEvent) error {
			c.consumed.add(e.ID)
			return nil
		}, client.ConsumeOptions{Concurrency: 100})
	})
	for user := range smallSockets {
		readers.startUntilEnd(func() error { return c.subscribe(user, load.topic(user)) })
	}
	c.publishing.start(func(stop func() bool) error { return load.run(b.Context(), pushdStore{c.client}, &c.stored, stop) })
	return c
}

// eraseFirstEvents erases the first event of enough users to reach every partition.
func (c *smallCluster) eraseFirstEvents() {
	for user := range 20 {
		topic, err := c.client.Admin().Topic(c.b.Context(), fmt.Sprint("users.", user))
		rig.Must(c.b, err)
		rig.Must(c.b, c.client.Erase(c.b.Context(), topic.Topic, topic.Epoch, 1))
	}
}

// subscribe receives a user's events over a connection of its own, and fails unless each comes once and in order.
func (c *smallCluster) subscribe(user int, topic string) error {
	var servers []string
	for i := range c.nodes {
		servers = append(servers, "http://"+c.nodes[(user+i)%len(c.nodes)].Addr)
	}
	own, err := client.New(client.Options{Servers: servers})
	if err != nil {
		return err
	}
	defer own.Close()
	sub, err := own.Subscribe(c.b.Context(), client.SubscribeOptions{Topics: []string{topic}, After: "earliest", Transport: client.WebSocket})
	if err != nil {
		return err
	}
	defer sub.Close()
	for want := user; ; want += smallSockets {
		e, err := sub.Next(c.b.Context())
		if err != nil {
			return err
		}
		if got := string(bytes.TrimSpace(e.Data)); got != fmt.Sprint(want) {
			return fmt.Errorf("%s: got event %s, want %d", topic, got, want)
		}
		c.received.Add(1)
	}
}

// measure returns the row of a period, and the kernel's high-water mark of any node's resident memory, in MiB.
func (c *smallCluster) measure(minutes int) (row []string, peak float64) {
	began, cpuBefore, storedBefore := time.Now(), clockOfAll(c.b, c.nodes), c.stored.Load()+c.bulk.Load()
	var live float64
	for range minutes {
		pause(c.b, time.Minute)
		c.minute++
		for _, node := range c.nodes {
			live = max(live, node.PrintUsage(c.b, c.minute))
			peak = max(peak, node.StatusMiB(c.b, "VmHWM"))
		}
	}
	seconds := time.Since(began).Seconds()
	rate := float64(c.stored.Load()+c.bulk.Load()-storedBefore) / seconds
	cpu := 100 * (clockOfAll(c.b, c.nodes) - cpuBefore).Seconds() / seconds / float64(len(c.nodes))
	row = []string{fmt.Sprintf("%d–%d", c.minute-minutes, c.minute), report.Figure(rate), report.Figure(cpu), report.Figure(live), report.Figure(peak), fmt.Sprint(c.nodesThatWarn())}
	fmt.Println(row)
	return row, peak
}

func clockOfAll(b *testing.B, nodes []*peer.Agent) (sum time.Duration) {
	for _, node := range nodes {
		sum += node.Clock(b)
	}
	return sum
}

func (c *smallCluster) nodesThatWarn() (n int) {
	var status protocol.ClusterStatus
	rig.Wait(c.b, "the status", func() (err error) {
		status, err = c.client.Admin().Cluster(c.b.Context())
		return err
	})
	for _, node := range status.Nodes {
		if slices.ContainsFunc(node.Warnings, func(text string) bool { return strings.Contains(text, "live heap") }) {
			n++
		}
	}
	return n
}

// finish ends the load, prints the table, and checks that all events have arrived.
func (c *smallCluster) finish(rows [][]string) {
	c.publishing.stop()
	fmt.Printf("\n%s", report.MarkdownTable(smallHeads, rows))
	for name, got := range map[string]*atomic.Int64{"WebSockets": &c.received, "webhook": &c.called.count, "consumer": &c.consumed.count} {
		rig.Wait(c.b, "the events of the "+name, func() error { return wantCount(got.Load(), c.stored.Load()) })
	}
	fmt.Printf("\nAll %s events reached their WebSocket, the webhook and the consumer.\n", report.Thousands(int(c.stored.Load())))
}
