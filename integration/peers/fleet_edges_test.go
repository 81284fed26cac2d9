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
	storage := t.startThree(agentOptions{})
	quiet, crowded := t.startEdge(), t.startEdge()
	subscribeMany(t, quiet, few, 1, itemTopic, new(atomic.Int64))
	subscribeMany(t, crowded, t.scaled(many), 1, itemTopic, new(atomic.Int64))
	time.Sleep(3 * time.Second)
	before, peak := crowded.residentBytes(t.B), 0
	for _, a := range storage {
		a.end()
	}
	var withMany float64
	withFew := quiet.percentOfCore(t.B, func() {
		withMany = crowded.percentOfCore(t.B, func() {
			for range 10 {
				time.Sleep(time.Second)
				peak = max(peak, crowded.residentBytes(t.B))
			}
		})
	})
	t.report("CPU of an edge node with 30 and with 15,000 subscriptions", "%s%% and %s%% of a core", figure(withFew), figure(withMany))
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
		for range rounds(t.B) {
			for i, c := range clusters {
				each[i] = append(each[i], c.measure(l.batch, l.perSecond, 2*l.perSecond))
			}
		}
		t.report("CPU per event: "+l.name, "%s and %s µs", figure(median(each[0])), figure(median(each[1])))
	}
	few, many, idle := clusters[0].leader, clusters[1].leader, func() { time.Sleep(3 * time.Second) }
	t.report("CPU without events, which those figures include", "%s%% and %s%% of a core", figure(few.percentOfCore(t.B, idle)), figure(many.percentOfCore(t.B, idle)))
	t.report("memory", "%d and %d MiB", few.proportionalBytes(t.B)>>20, many.proportionalBytes(t.B)>>20)
	t.report("from killing it until every edge node delivers again", "%s and %s s", figure(clusters[0].failOver()), figure(clusters[1].failOver()))
}

// matchingCluster has one subscriber for each topic. Successive topics have theirs on different edge nodes.
type matchingCluster struct {
	*trial
	leader    *agent
	publisher *bulkPublisher
	published int
	delivered atomic.Int64
}

func startMatchingCluster(t *trial, edges int) *matchingCluster {
	topicsPerEdge, activeTopics := t.scaled(20_000), t.scaled(50_000)
	c := &matchingCluster{trial: &trial{B: t.B, binary: t.binary}}
	storage := c.startThree(agentOptions{flags: []string{"--partitions", "1"}})
	for e := range edges {
		subscribeMany(t, c.startEdge(), topicsPerEdge/100, 100, func(i int) string { return itemTopic(i*edges + e) }, &c.delivered)
	}
	status, err := storage[0].client(t.B).Admin().Cluster(t.Context())
	must(t.B, err)
	c.leader = storage[slices.IndexFunc(storage, func(a *agent) bool { return a.name == status.Partitions[0].Leader })]
	c.publisher = newBulkPublisher(t, c.leader, activeTopics)
	c.measure(protocol.MaxBatchEvents, 5000, activeTopics) // creates the topics
	return c
}

// measure publishes at no more than a rate, and returns the µs of the leader's CPU per event once all are delivered.
func (c *matchingCluster) measure(batch, perSecond, events int) float64 {
	before, began := c.leader.clock(c.B), time.Now()
	for sent := batch; sent <= events; sent += batch {
		c.publish(batch)
		time.Sleep(time.Until(began.Add(time.Duration(sent) * time.Second / time.Duration(perSecond))))
	}
	c.awaitDeliveries()
	return microseconds(c.leader.clock(c.B)-before, events)
}

func (c *matchingCluster) publish(events int) {
	must(c.B, c.publisher.publish(c.published, events, strings.Repeat("x", eventBytes)))
	c.published += events
}

func (c *matchingCluster) awaitDeliveries() {
	wait(c.B, "the deliveries", func() error {
		if got := int(c.delivered.Load()); got != c.published {
			return fmt.Errorf("%d of %d", got, c.published)
		}
		return nil
	})
}

// failOver kills the leader, and returns the seconds until each edge node has delivered a new event.
func (c *matchingCluster) failOver() float64 {
	c.leader.end()
	began := time.Now()
	survivor := c.nodes[slices.IndexFunc(c.nodes, (*agent).isRunning)].client(c.B)
	inParallel(c.B, len(c.nodes), len(c.nodes), func(i int) error {
		_, err := survivor.PublishEvent(c.Context(), client.Event{Topic: itemTopic(i), Data: payload}, client.PublishOptions{})
		return err
	})
	c.published += len(c.nodes)
	c.awaitDeliveries()
	return time.Since(began).Seconds()
}

// subscribeMany opens subscriptions of some topics each, 50 to a WebSocket, and counts their events until the trial ends.
func subscribeMany(t *trial, at *agent, subscriptions, topicsEach int, topic func(i int) string, events *atomic.Int64) {
	const perSocket = 50
	var subscribed atomic.Int64
	for first := 0; first < subscriptions; first += perSocket {
		conn, err := net.Dial("tcp", at.addr)
		must(t.B, err)
		t.Cleanup(func() { _ = conn.Close() })
		request := upgrade("/v1/events", "pushd.v1.json")
		for id := first; id < min(first+perSocket, subscriptions); id++ {
			names := make([]string, topicsEach)
			for i := range names {
				names[i] = topic(id*topicsEach + i)
			}
			request = appendFrame(request, opText, fmt.Appendf(nil, `{"id":%d,"subscribe":{"topics":["%s"]}}`, id+1, strings.Join(names, `","`)))
		}
		go countPushes(conn, &subscribed, events)
		_, err = conn.Write(request)
		must(t.B, err)
	}
	wait(t.B, "subscriptions", func() error {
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
		opcode, payload, n := nextFrame(buffered)
		switch {
		case n == 0:
			if _, err := in.Peek(len(buffered) + 1); err != nil {
				return
			}
		case opcode == opPing:
			_, _ = conn.Write(appendFrame(nil, opPong, payload)) // the next read sees an error
		case bytes.Contains(payload, []byte(`"event":`)):
			events.Add(1)
		case bytes.Contains(payload, []byte(`"subscribed":`)):
			subscribed.Add(1)
		}
		_, _ = in.Discard(n)
	}
}
