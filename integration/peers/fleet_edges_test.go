package peers

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const fleetCostsSection = "fleet-costs"

// BenchmarkFleetCosts measures whether a node pays for work that is not its own. It runs with make fleet.
func BenchmarkFleetCosts(b *testing.B) {
	if os.Getenv("PUSHD_SOCKETS") == "" {
		b.Skip("run make fleet")
	}
	runOverloads(b, fleetCostsSection, []overload{
		{"outage", "all storage nodes are down for 10 s", runStorageOutage},
		{"matching", "a leader with 5 and with 50 edge nodes, which subscribe to 20,000 topics each", runMatching},
	})
}

// runStorageOutage compares two edge nodes in one outage. Each subscription has its own topic.
func runStorageOutage(t *trial) {
	const few, many = 30, 15_000
	storage := t.startThree(peer.AgentOptions{})
	quiet, crowded := t.startEdge(), t.startEdge()
	subscribeMany(t, quiet, few, 1, itemTopic, new(atomic.Int64))
	subscribeMany(t, crowded, t.scaled(many), 1, itemTopic, new(atomic.Int64))
	time.Sleep(3 * time.Second)
	before, peak := crowded.ResidentBytes(t.B), 0
	for _, a := range storage {
		a.End()
	}
	var withMany float64
	withFew := quiet.PercentOfCore(t.B, func() {
		withMany = crowded.PercentOfCore(t.B, func() {
			for range 10 {
				time.Sleep(time.Second)
				peak = max(peak, crowded.ResidentBytes(t.B))
			}
		})
	})
	t.report("CPU of an edge node with 30 and with 15,000 subscriptions", "%s%% and %s%% of a core", report.Figure(withFew), report.Figure(withMany))
	t.report("memory of the second, before and at its peak", "%d and %d MiB", before>>20, peak>>20)
}

// runMatching keeps the events and their topics the same, and spreads their subscribers over more edge nodes. Both
// clusters have one partition and take turns.
func runMatching(t *trial) {
	clusters := []*matchingCluster{startMatchingCluster(t, 5), startMatchingCluster(t, 50)}
	for _, l := range []struct {
		name             string
		batch, perSecond int
	}{{"single events, 200 per second", 1, 200}, {"batches of 100, 2,000 events/s", 100, 2000}, {"batches of 1,000, 5,000 events/s", 1000, 5000}} {
		var each [2][]float64
		for range rig.Rounds(t.B) {
			for i, c := range clusters {
				each[i] = append(each[i], c.measure(l.batch, l.perSecond, 2*l.perSecond))
			}
		}
		t.report("CPU per event: "+l.name, "%s and %s µs", report.Figure(rig.Median(each[0])), report.Figure(rig.Median(each[1])))
	}
	few, many, idle := clusters[0].leader, clusters[1].leader, func() { time.Sleep(3 * time.Second) }
	t.report("CPU without events, which those figures include", "%s%% and %s%% of a core", report.Figure(few.PercentOfCore(t.B, idle)), report.Figure(many.PercentOfCore(t.B, idle)))
	t.report("memory", "%d and %d MiB", few.ProportionalBytes(t.B)>>20, many.ProportionalBytes(t.B)>>20)
	t.report("from killing it until every edge node delivers again", "%s and %s s", report.Figure(clusters[0].failOver()), report.Figure(clusters[1].failOver()))
}

// matchingCluster has one subscriber for each topic. Successive topics have theirs on different edge nodes.
type matchingCluster struct {
	*trial
	leader    *peer.Agent
	publisher *bulkPublisher
	published int
	delivered atomic.Int64
}

func startMatchingCluster(t *trial, edges int) *matchingCluster {
	topicsPerEdge, activeTopics := t.scaled(20_000), t.scaled(50_000)
	c := &matchingCluster{trial: &trial{B: t.B, binary: t.binary}}
	storage := c.startThree(peer.AgentOptions{Flags: []string{"--partitions", "1"}})
	for e := range edges {
		subscribeMany(t, c.startEdge(), topicsPerEdge/100, 100, func(i int) string { return itemTopic(i*edges + e) }, &c.delivered)
	}
	status, err := storage[0].Client(t.B).Admin().Cluster(t.Context())
	rig.Must(t.B, err)
	c.leader = storage[slices.IndexFunc(storage, func(a *peer.Agent) bool { return a.Name == status.Partitions[0].Leader })]
	c.publisher = newBulkPublisher(t, c.leader, activeTopics)
	c.measure(protocol.MaxBatchEvents, 5000, activeTopics) // creates the topics
	return c
}

// measure publishes at no more than a rate, and returns the µs of the leader's CPU per event once all are delivered.
func (c *matchingCluster) measure(batch, perSecond, events int) float64 {
	before, began := c.leader.Clock(c.B), time.Now()
	for sent := batch; sent <= events; sent += batch {
		c.publish(batch)
		time.Sleep(time.Until(began.Add(time.Duration(sent) * time.Second / time.Duration(perSecond))))
	}
	c.awaitDeliveries()
	return rig.Microseconds(c.leader.Clock(c.B)-before, events)
}

func (c *matchingCluster) publish(events int) {
	rig.Must(c.B, c.publisher.publish(c.published, events, strings.Repeat("x", crowd.EventBytes)))
	c.published += events
}

func (c *matchingCluster) awaitDeliveries() {
	rig.Wait(c.B, "the deliveries", func() error {
		if got := int(c.delivered.Load()); got != c.published {
			return fmt.Errorf("%d of %d", got, c.published)
		}
		return nil
	})
}

// failOver kills the leader, and returns the seconds until each edge node has delivered a new event.
func (c *matchingCluster) failOver() float64 {
	c.leader.End()
	began := time.Now()
	survivor := c.nodes[slices.IndexFunc(c.nodes, (*peer.Agent).IsRunning)].Client(c.B)
	rig.InParallel(c.B, len(c.nodes), len(c.nodes), func(i int) error {
		_, err := survivor.PublishEvent(c.Context(), client.Event{Topic: itemTopic(i), Data: cluster.Payload}, client.PublishOptions{})
		return err
	})
	c.published += len(c.nodes)
	c.awaitDeliveries()
	return time.Since(began).Seconds()
}

// subscribeMany opens subscriptions of some topics each, 50 to a WebSocket, and counts their events until the trial ends.
func subscribeMany(t *trial, at *peer.Agent, subscriptions, topicsEach int, topic func(i int) string, events *atomic.Int64) {
	const perSocket = 50
	var subscribed atomic.Int64
	for first := 0; first < subscriptions; first += perSocket {
		conn, err := net.Dial("tcp", at.Addr)
		rig.Must(t.B, err)
		t.Cleanup(func() { _ = conn.Close() })
		request := crowd.Upgrade("/v1/events", "pushd.v1.json")
		for id := first; id < min(first+perSocket, subscriptions); id++ {
			names := make([]string, topicsEach)
			for i := range names {
				names[i] = topic(id*topicsEach + i)
			}
			request = crowd.AppendFrame(request, crowd.OpText, fmt.Appendf(nil, `{"id":%d,"subscribe":{"topics":["%s"]}}`, id+1, strings.Join(names, `","`)))
		}
		go countPushes(conn, &subscribed, events)
		_, err = conn.Write(request)
		rig.Must(t.B, err)
	}
	rig.Wait(t.B, "subscriptions", func() error {
		if got := int(subscribed.Load()); got < subscriptions {
			return fmt.Errorf("%d of %d", got, subscriptions)
		}
		return nil
	})
}

// countPushes reads a WebSocket, from its handshake to its end.
func countPushes(conn net.Conn, subscribed, events *atomic.Int64) {
	in := bufio.NewReaderSize(conn, 64<<10)
	if _, err := http.ReadResponse(in, nil); err != nil {
		return
	}
	for {
		buffered, _ := in.Peek(in.Buffered())
		opcode, payload, n := crowd.NextFrame(buffered)
		switch {
		case n == 0:
			if _, err := in.Peek(len(buffered) + 1); err != nil {
				return
			}
		case opcode == crowd.OpPing:
			_, _ = conn.Write(crowd.AppendFrame(nil, crowd.OpPong, payload)) // the next read sees an error
		case bytes.Contains(payload, []byte(`"event":`)):
			events.Add(1)
		case bytes.Contains(payload, []byte(`"subscribed":`)):
			subscribed.Add(1)
		}
		_, _ = in.Discard(n)
	}
}
