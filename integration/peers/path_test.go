package peers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	pathReaders = 1000
	pathSpan    = 3 * time.Second // of a rate
)

// clusterRate is the steady rate of a cluster, in events per second. At a rate that fills the machine, batches grow until
// the work fits, and the CPU per event measures only the number of cores.
const clusterRate = 200

// edgePath is three nodes that store events, one that takes publishes, and one that has the subscribers. Its
// [cluster.System.Publish] uses the node that takes publishes.
type edgePath struct {
	*cluster.System
	server *crowd.Server
}

// BenchmarkPath measures the way of an event from a publisher on one edge node to a subscriber on another.
func BenchmarkPath(b *testing.B) {
	paths := rig.PerBuild(func(v rig.Build) edgePath { return startPushdPath(b, v, proc.Loopback) })
	for _, setup := range cluster.JetStreamSetups(true, false) {
		paths = append(paths, startJetStreamPath(b, setup, proc.Loopback))
	}
	peak := crowd.Load{Name: "through edge nodes, 512 in flight", Readers: pathReaders, Own: true, Burst: 16, Window: 512}
	steady := crowd.Load{Name: "through edge nodes, a steady 200 events/s", Readers: pathReaders, Own: true, Rate: clusterRate}
	rate, cpu := report.NewTable("path-rate", "Events delivered per second"), report.NewTable("path-cpu", "µs of CPU per event, on five nodes")
	latency := report.NewTable("path-latency", "ms from publish to delivery")
	rate.More = true
	for round := range rig.Rounds(b) {
		for _, p := range rig.InTurn(round, paths) {
			perSecond, each, _ := p.deliver(b, peak, pathSpan)
			rate.Add(peak.Name, p.Name, perSecond)
			cpu.Add(peak.Name, p.Name, each)
			latency.MeasureLatencies(b, steady.Name, p.Name, p.Processes, func() rig.Latencies {
				_, each, took := p.deliver(b, steady, rig.TailSpan)
				cpu.Add(steady.Name, p.Name, each)
				return took
			})
		}
	}
	for _, t := range []*report.Table{rate, cpu, latency} {
		t.Against = []string{rig.JetStreamAlways, rig.JetStreamDefault}
		t.Write(b)
	}
}

// deliver returns the deliveries per second, the µs of all nodes' CPU for each, and their latencies.
func (p edgePath) deliver(b *testing.B, l crowd.Load, span time.Duration) (rate, cpu float64, took rig.Latencies) {
	b.Helper()
	syscall.Sync()
	c := crowd.New(b, p.server, p.server.Publish, crowd.WebSocket)
	defer c.Leave()
	c.Gather(l.Readers, crowd.OwnTopic, "", 0)
	time.Sleep(rig.Warm) // NATS confirms a subscription before the other servers know of it
	l.Run(c, rig.Warm)
	c.TimeDeliveries()
	before, began := p.Clock(b), time.Now()
	l.Run(c, span)
	return float64(len(c.Took)) / time.Since(began).Seconds(), rig.Microseconds(p.Clock(b)-before, len(c.Took)), c.Took
}

func startPushdPath(b *testing.B, v rig.Build, z proc.Zones) edgePath {
	b.Helper()
	t, s := &trial{B: b, binary: v.Binary, zones: z}, &cluster.System{Name: v.Name()}
	t.startThree(peer.AgentOptions{})
	in, out := t.startEdge(), t.startEdge()
	for _, a := range t.nodes {
		s.Processes = append(s.Processes, a.Process)
	}
	publisher := in.Client(b).Publisher()
	b.Cleanup(publisher.Close)
	s.Publish = cluster.PublishToPushd(publisher)
	return edgePath{s, peer.EdgeServer(in, out)}
}

func (t *trial) startEdge() *peer.Agent {
	t.Helper()
	return t.start(peer.AgentOptions{Flags: []string{"--role", "edge"}})
}

// startJetStreamPath has the streams republish what they have stored. That is JetStream's cheapest way to subscribers,
// because it needs no consumer for each.
func startJetStreamPath(b *testing.B, setup cluster.JetStreamSetup, z proc.Zones) edgePath {
	b.Helper()
	s := cluster.StartJetStream(b, setup, z)
	var edges [2]peer.JetStreamNode
	for i := range edges {
		edges[i] = peer.JetStreamNode{Name: fmt.Sprint("e", i+1), Client: ports.TempAddr(b), Cluster: ports.TempAddr(b), WebSockets: ports.TempAddr(b), Routes: s.Routes}
		edges[i].Advertise = z.Forward(b, edges[i].Cluster)
		s.Processes = append(s.Processes, edges[i].Start(b, z))
		js := peer.ConnectJetStream(b, edges[i].Client)
		for p := range setup.Streams {
			rig.Wait(b, "a stream that republishes", func() error {
				stream, err := js.Stream(b.Context(), fmt.Sprint("S", p))
				if err != nil {
					return err
				}
				config := stream.CachedInfo().Config
				source := setup.Subjects(p) + ".*"
				config.RePublish = &jetstream.RePublish{Source: source, Destination: fmt.Sprintf("bench.{{wildcard(%d)}}", strings.Count(source, "*"))}
				_, err = js.UpdateStream(b.Context(), config)
				return err
			})
		}
	}
	s.Publish = cluster.PublishToJetStream(peer.ConnectJetStream(b, edges[0].Client))
	target := func(topic int) string { return fmt.Sprintf("bench.%d.%d acks", topic%cluster.Partitions, topic) }
	return edgePath{s, peer.NATSServer(s.Processes[len(s.Processes)-1], s.Name, proc.ChildAddrs{Clients: edges[1].WebSockets, Publish: edges[0].Client}, target)}
}
