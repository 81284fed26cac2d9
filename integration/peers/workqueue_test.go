package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	benchLease = 10 * time.Minute // outlasts every benchmark
	pullWait   = 20 * time.Second
)

// workQueue is a cluster with consumers of three replicas, which start at the first event.
type workQueue struct {
	*system
	build  *build // nil: JetStream
	create func(name, pattern string, ordered bool) error
	remove func(name string) error
	open   func(node int, name string) (puller, error)
}

// puller is one worker's pull. ack returns once the cluster has confirmed the acknowledgements.
type puller func(ctx context.Context, limit int, wait time.Duration) (events int, ack func() error, err error)

func startWorkQueues(b *testing.B) []*workQueue {
	b.Helper()
	return append(pushdQueues(b), jetStreamQueue(b, true), jetStreamQueue(b, false))
}

func pushdQueues(b *testing.B) []*workQueue {
	b.Helper()
	return perBuild(func(v build) *workQueue { return pushdQueue(b, v) })
}

func pushdQueue(b *testing.B, v build) *workQueue {
	b.Helper()
	q := &workQueue{system: &startPushd(b, v, nil).system, build: &v}
	connect := func(node int) (*client.Client, error) {
		c, err := client.New(client.Options{Servers: []string{"http://" + q.addrs[node%len(q.addrs)]}})
		if err == nil {
			b.Cleanup(c.Close)
		}
		return c, err
	}
	operator, err := connect(0)
	if err != nil {
		b.Fatal(err)
	}
	q.create = func(name, pattern string, ordered bool) error {
		spec := protocol.ConsumerSpec{Topics: []string{pattern}, After: "earliest", Lease: benchLease.String()}
		if ordered {
			spec.Ordering = "ordered"
		}
		_, err := operator.Admin().PutConsumer(b.Context(), name, spec)
		return err
	}
	q.remove = func(name string) error { return operator.Admin().DeleteConsumer(b.Context(), name) }
	q.open = func(node int, name string) (puller, error) {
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

// jetStreamQueue has its consumers in the stream of bench.0.>.
func jetStreamQueue(b *testing.B, always bool) *workQueue {
	b.Helper()
	const stream = "S0"
	q := &workQueue{system: startJetStream(b, jetStreamSetup{always, partitions}, loopback)}
	var clients []jetstream.JetStream
	for _, addr := range q.addrs {
		clients = append(clients, connectJetStream(b, addr))
	}
	q.create = func(name, pattern string, _ bool) error {
		ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
		defer cancel()
		_, err := clients[0].CreateConsumer(ctx, stream, jetstream.ConsumerConfig{Durable: name, FilterSubject: pattern, AckWait: benchLease, Replicas: 3})
		return err
	}
	q.remove = func(name string) error { return clients[0].DeleteConsumer(b.Context(), stream, name) }
	q.open = func(node int, name string) (puller, error) {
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
		if _, err := confirmations.NextMsg(pullWait); err != nil {
			return err
		}
	}
	return nil
}

// benchTopic is the name that [system.publish] gives a topic's number.
func benchTopic(topic int) string { return fmt.Sprintf("bench.%d.%d", topic%partitions, topic) }

// inParallel calls do for 0 to n-1, on a number of goroutines.
func inParallel(b *testing.B, n, goroutines int, do func(i int) error) {
	b.Helper()
	var next atomic.Int64
	var wg sync.WaitGroup
	failed := make([]error, goroutines)
	for g := range goroutines {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failed[g] == nil; i = int(next.Add(1)) - 1 {
				failed[g] = do(i)
			}
		})
	}
	wg.Wait()
	must(b, errors.Join(failed...))
}

func must(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
