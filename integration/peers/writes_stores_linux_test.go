package peers

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/disks"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// meteredGiB leaves pushd ample space under every load.
const meteredGiB = 20

// eventStore is a server to which a [writeLoad] goes.
type eventStore interface {
	keep(ctx context.Context, k keptAs) error
	publish(ctx context.Context, events []client.Event) error
	remove(ctx context.Context, topic string) error
}

// meteredServer is one server on a disk of its own.
type meteredServer struct {
	eventStore
	name string
	disk *disks.Metered
}

// startMetered runs each build of pushd, and JetStream with its defaults.
func startMetered(b *testing.B, kept []keptAs) []meteredServer {
	b.Helper()
	servers := rig.PerBuild(func(v rig.Build) meteredServer {
		disk := disks.NewMetered(b, meteredGiB)
		node := peer.StartAgent(b, v.Binary, peer.AgentOptions{Name: "n1", DataDir: filepath.Join(disk.Dir, "data")})
		return meteredServer{pushdStore{node.Client(b)}, v.Name(), disk}
	})
	disk := disks.NewMetered(b, meteredGiB)
	node := peer.JetStreamNode{Name: "n1", Dir: disk.Dir, Client: ports.TempAddr(b)}
	node.Start(b, proc.Loopback)
	servers = append(servers, meteredServer{jetStreamStore{peer.ConnectJetStream(b, node.Client)}, rig.JetStreamDefault, disk})
	for _, s := range servers {
		for _, k := range kept {
			rig.Must(b, s.keep(b.Context(), k))
		}
	}
	return servers
}

type pushdStore struct{ *client.Client }

func (s pushdStore) keep(ctx context.Context, k keptAs) error {
	_, err := s.Admin().PutPolicy(ctx, protocol.Policy{Pattern: k.prefix + ".*", MaxAge: k.age.String(), MaxEvents: uint64(k.events)})
	return err
}

func (s pushdStore) publish(ctx context.Context, events []client.Event) error {
	_, err := s.PublishBatch(ctx, events)
	return err
}

func (s pushdStore) remove(ctx context.Context, topic string) error {
	return s.Admin().DeleteTopic(ctx, topic)
}

// jetStreamStore has a stream for each retention.
type jetStreamStore struct{ jetstream.JetStream }

func (s jetStreamStore) keep(ctx context.Context, k keptAs) error {
	_, err := s.CreateStream(ctx, jetstream.StreamConfig{
		Name: k.prefix, Subjects: []string{k.prefix + ".*"}, Storage: jetstream.FileStorage, MaxAge: k.age, MaxMsgsPerSubject: int64(k.events),
	})
	return err
}

func (s jetStreamStore) publish(_ context.Context, events []client.Event) error {
	var acks []jetstream.PubAckFuture
	for _, e := range events {
		ack, err := s.PublishAsync(e.Topic, e.Data, jetstream.WithMsgID(e.ID))
		if err != nil {
			return err
		}
		acks = append(acks, ack)
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		}
	}
	return nil
}

func (s jetStreamStore) remove(ctx context.Context, topic string) error {
	prefix, _, _ := strings.Cut(topic, ".")
	stream, err := s.Stream(ctx, prefix)
	if err != nil {
		return err
	}
	return stream.Purge(ctx, jetstream.WithPurgeSubject(topic))
}
