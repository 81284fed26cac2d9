package cluster

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// JetStreamSetup is an ordinary way to run JetStream.
type JetStreamSetup struct {
	always  bool // sync each event
	Streams int  // 1, or one per partition
}

// JetStreamSetups returns both numbers of streams. Three have three leaders, but each has its own log and its own syncs.
func JetStreamSetups(always ...bool) (list []JetStreamSetup) {
	for _, syncs := range always {
		list = append(list, JetStreamSetup{syncs, 1}, JetStreamSetup{syncs, Partitions})
	}
	return list
}

// Name is that of a setup of a table's column.
func (s JetStreamSetup) Name() string {
	column := rig.JetStreamDefault
	if s.always {
		column = rig.JetStreamAlways
	}
	return fmt.Sprintf("%s%sstreams: %d", column, rig.SetupMark, s.Streams)
}

// Subjects returns the pattern of a stream's topics, without their last token.
func (s JetStreamSetup) Subjects(stream int) string {
	if s.Streams == 1 {
		return "bench.*"
	}
	return fmt.Sprint("bench.", stream)
}

// StartJetStream runs three servers with streams of three replicas on files,
// each with its part of the topics.
func StartJetStream(b *testing.B, setup JetStreamSetup, z proc.Zones) *System {
	b.Helper()
	nodes := make([]peer.JetStreamNode, 3)
	var routes []string
	for i := range nodes {
		nodes[i] = peer.JetStreamNode{Name: fmt.Sprint("n", i+1), Dir: b.TempDir(), Client: ports.TempAddr(b), Cluster: ports.TempAddr(b), SyncAlways: setup.always}
		nodes[i].Advertise = z.Forward(b, nodes[i].Cluster)
		routes = append(routes, nodes[i].Advertise)
	}
	s := &System{Name: setup.Name(), Routes: routes}
	for i := range nodes {
		nodes[i].Routes = routes
		s.Processes = append(s.Processes, nodes[i].Start(b, z))
	}
	var clients []jetstream.JetStream
	for _, n := range nodes {
		clients, s.Addrs = append(clients, peer.ConnectJetStream(b, n.Client)), append(s.Addrs, n.Client)
	}
	for i := range setup.Streams {
		config := jetstream.StreamConfig{Name: fmt.Sprint("S", i), Subjects: []string{setup.Subjects(i) + ".>"}, Replicas: 3, Storage: jetstream.FileStorage}
		rig.Wait(b, "stream "+config.Name, func() error {
			_, err := clients[0].CreateOrUpdateStream(b.Context(), config)
			return err
		})
	}
	s.Publish = PublishToJetStream(clients...)
	return s
}

// PublishToJetStream returns a [System.Publish].
func PublishToJetStream(clients ...jetstream.JetStream) func(turn, topic int) error {
	return func(turn, topic int) error {
		m := &nats.Msg{Subject: fmt.Sprintf("bench.%d.%d", topic%Partitions, topic), Data: Payload}
		f, err := clients[turn%len(clients)].PublishMsgAsync(m)
		if err != nil {
			return err
		}
		select {
		case <-f.Ok():
			return nil
		case err := <-f.Err():
			return err
		}
	}
}
