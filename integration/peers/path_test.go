package peers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/internal/ports"
)

const (
	pathReaders = 1000
	pathSpan    = 3 * time.Second // of a rate
)

// clusterRate is the steady rate of a cluster, in events per second. At a rate that fills the machine, batches grow until
// the work fits, and the CPU per event measures only the number of cores.
const clusterRate = 200

// edgePath is three nodes that store events, one that takes publishes, and one that has the subscribers. Its
// [system.publish] uses the node that takes publishes.
type edgePath struct {
	*system
	server *server
}

// BenchmarkPath measures the way of an event from a publisher on one edge node to a subscriber on another.
func BenchmarkPath(b *testing.B) {
	paths := perBuild(func(v build) edgePath { return startPushdPath(b, v, loopback) })
	for _, setup := range jetStreamSetups(true, false) {
		paths = append(paths, startJetStreamPath(b, setup, loopback))
	}
	peak := load{name: "through edge nodes, 512 in flight", readers: pathReaders, own: true, burst: 16, window: 512}
	steady := load{name: "through edge nodes, a steady 200 events/s", readers: pathReaders, own: true, rate: clusterRate}
	rate, cpu := newTable("path-rate", "Events delivered per second"), newTable("path-cpu", "µs of CPU per event, on five nodes")
	latency := newTable("path-latency", "ms from publish to delivery")
	rate.more = true
	for round := range rounds(b) {
		for _, p := range inTurn(round, paths) {
			perSecond, each, _ := p.deliver(b, peak, pathSpan)
			rate.add(peak.name, p.name, perSecond)
			cpu.add(peak.name, p.name, each)
			latency.measureLatencies(b, steady.name, p.name, p.processes, func() latencies {
				_, each, took := p.deliver(b, steady, tailSpan)
				cpu.add(steady.name, p.name, each)
				return took
			})
		}
	}
	for _, t := range []*table{rate, cpu, latency} {
		t.against = []string{jetStreamAlways, jetStreamDefault}
		t.write(b)
	}
}

// deliver returns the deliveries per second, the µs of all nodes' CPU for each, and their latencies.
func (p edgePath) deliver(b *testing.B, l load, span time.Duration) (rate, cpu float64, took latencies) {
	b.Helper()
	syscall.Sync()
	c := newCrowd(b, p.server, p.server.publish, webSocket)
	defer c.leave()
	c.gather(l.readers, ownTopic, "", 0)
	time.Sleep(warm) // NATS confirms a subscription before the other servers know of it
	l.run(c, warm)
	c.sent = map[record]time.Time{}
	before, began := p.clock(b), time.Now()
	l.run(c, span)
	return float64(len(c.took)) / time.Since(began).Seconds(), microseconds(p.clock(b)-before, len(c.took)), c.took
}

func startPushdPath(b *testing.B, v build, z zones) edgePath {
	b.Helper()
	t, s := &trial{B: b, binary: v.binary, zones: z}, &system{name: v.name()}
	t.startThree(agentOptions{})
	in, out := t.startEdge(), t.startEdge()
	for _, a := range t.nodes {
		s.processes = append(s.processes, a.process)
	}
	publisher := in.client(b).Publisher()
	b.Cleanup(publisher.Close)
	s.publish = publishToPushd(publisher)
	return edgePath{s, edgeServer(in, out)}
}

func (t *trial) startEdge() *agent {
	t.Helper()
	return t.start(agentOptions{flags: []string{"--role", "edge"}})
}

// edgeServer describes how to publish on one node and subscribe on another.
func edgeServer(in, out *agent) *server {
	return &server{
		process: out.process, name: pushdName, addr: out.addr, publish: pushdPublishing(in.addr, ""),
		open: func(_ kind, topic int, _ string) []byte { return upgrade("/v1/events?topic="+topicName(topic), "") },
	}
}

// startJetStreamPath has the streams republish what they have stored. That is JetStream's cheapest way to subscribers,
// because it needs no consumer for each.
func startJetStreamPath(b *testing.B, setup jetStreamSetup, z zones) edgePath {
	b.Helper()
	s := startJetStream(b, setup, z)
	var edges [2]jetStreamNode
	for i := range edges {
		edges[i] = jetStreamNode{Name: fmt.Sprint("e", i+1), Client: ports.TempAddr(b), Cluster: ports.TempAddr(b), WebSockets: ports.TempAddr(b), Routes: s.routes}
		edges[i].Advertise = z.forward(b, edges[i].Cluster)
		s.processes = append(s.processes, edges[i].start(b, z))
		js := connectJetStream(b, edges[i].Client)
		for p := range setup.streams {
			wait(b, "a stream that republishes", func() error {
				stream, err := js.Stream(b.Context(), fmt.Sprint("S", p))
				if err != nil {
					return err
				}
				config := stream.CachedInfo().Config
				source := setup.subjects(p) + ".*"
				config.RePublish = &jetstream.RePublish{Source: source, Destination: fmt.Sprintf("bench.{{wildcard(%d)}}", strings.Count(source, "*"))}
				_, err = js.UpdateStream(b.Context(), config)
				return err
			})
		}
	}
	s.publish = publishToJetStream(connectJetStream(b, edges[0].Client))
	target := func(topic int) string { return fmt.Sprintf("bench.%d.%d acks", topic%partitions, topic) }
	return edgePath{s, natsServer(s.processes[len(s.processes)-1], s.name, childAddrs{Clients: edges[1].WebSockets, Publish: edges[0].Client}, target)}
}
