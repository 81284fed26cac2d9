package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	benchLease = 10 * time.Minute // outlasts every benchmark
	PullWait   = 20 * time.Second
)

// WorkQueue is a cluster with consumers of three replicas, which start at the first event.
type WorkQueue struct {
	*System
	Build  *rig.Build // nil: JetStream
	Create func(name, pattern string, ordered bool) error
	Remove func(name string) error
	Open   func(node int, name string) (Puller, error)
}

// Puller is one worker's pull. ack returns once the cluster has confirmed the acknowledgements.
type Puller func(ctx context.Context, limit int, wait time.Duration) (events int, ack func() error, err error)

// StartWorkQueues runs each build of pushd, and JetStream with and without a sync per event.
func StartWorkQueues(b *testing.B) []*WorkQueue {
	b.Helper()
	return append(PushdQueues(b), JetStreamQueue(b, true), JetStreamQueue(b, false))
}

// PushdQueues runs a cluster of each build.
func PushdQueues(b *testing.B) []*WorkQueue {
	b.Helper()
	return rig.PerBuild(func(v rig.Build) *WorkQueue { return PushdQueue(b, v) })
}

func PushdQueue(b *testing.B, v rig.Build) *WorkQueue {
	b.Helper()
	q := &WorkQueue{System: &StartPushd(b, v, nil).System, Build: &v}
	connect := func(node int) (*client.Client, error) {
		c, err := client.New(client.Options{Servers: []string{"http://" + q.Addrs[node%len(q.Addrs)]}})
		if err == nil {
			b.Cleanup(c.Close)
		}
		return c, err
	}
	operator, err := connect(0)
	if err != nil {
		b.Fatal(err)
	}
	q.Create = func(name, pattern string, ordered bool) error {
		spec := protocol.ConsumerSpec{Topics: []string{pattern}, After: "earliest", Lease: benchLease.String()}
		if ordered {
			spec.Ordering = "ordered"
		}
		_, err := operator.Admin().PutConsumer(b.Context(), name, spec)
		return err
	}
	q.Remove = func(name string) error { return operator.Admin().DeleteConsumer(b.Context(), name) }
	q.Open = func(node int, name string) (Puller, error) {
		c, err := connect(node)
		return func(ctx context.Context, limit int, wait time.Duration) (int, func() error, error) {
			pulled, err := c.Pull(ctx, name, client.PullOptions{Limit: limit, Wait: wait})
			var receipts []string
			for _, e := range pulled.Events {
				receipts = append(receipts, e.Receipt)
			}
			return len(receipts), func() error {
				results, err := c.Ack(b.Context(), name, receipts)
				return errors.Join(append(results, err)...)
			}, err
		}, err
	}
	return q
}

// JetStreamQueue has its consumers in the stream of bench.0.>.
func JetStreamQueue(b *testing.B, always bool) *WorkQueue {
	b.Helper()
	const stream = "S0"
	q := &WorkQueue{System: StartJetStream(b, JetStreamSetup{always, Partitions}, proc.Loopback)}
	var clients []jetstream.JetStream
	for _, addr := range q.Addrs {
		clients = append(clients, peer.ConnectJetStream(b, addr))
	}
	q.Create = func(name, pattern string, _ bool) error {
		ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
		defer cancel()
		_, err := clients[0].CreateConsumer(ctx, stream, jetstream.ConsumerConfig{Durable: name, FilterSubject: pattern, AckWait: benchLease, Replicas: 3})
		return err
	}
	q.Remove = func(name string) error { return clients[0].DeleteConsumer(b.Context(), stream, name) }
	q.Open = func(node int, name string) (Puller, error) {
		js := clients[node%len(clients)]
		c, err := js.Consumer(b.Context(), stream, name)
		if err != nil {
			return nil, err
		}
		confirmations, err := js.Conn().SubscribeSync(nats.NewInbox())
		return func(ctx context.Context, limit int, wait time.Duration) (int, func() error, error) {
			replies, err := fetch(ctx, c, limit, wait)
			return len(replies), func() error { return ackAll(js.Conn(), replies, confirmations) }, err
		}, err
	}
	return q
}

// fetch returns the subjects that acknowledge the messages of one batch.
func fetch(ctx context.Context, c jetstream.Consumer, limit int, wait time.Duration) (replies []string, err error) {
	batch, err := c.Fetch(limit, jetstream.FetchMaxWait(wait))
	if err != nil {
		return nil, err
	}
	for messages := batch.Messages(); ; {
		select {
		case m, ok := <-messages:
			if !ok {
				return replies, batch.Error()
			}
			replies = append(replies, m.Reply())
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// ackAll is DoubleAck for a batch. It pipelines the requests, so that a batch costs one round trip, as in pushd.
func ackAll(conn *nats.Conn, replies []string, confirmations *nats.Subscription) error {
	for _, reply := range replies {
		if err := conn.PublishRequest(reply, confirmations.Subject, []byte("+ACK")); err != nil {
			return err
		}
	}
	for range replies {
		if _, err := confirmations.NextMsg(PullWait); err != nil {
			return err
		}
	}
	return nil
}
