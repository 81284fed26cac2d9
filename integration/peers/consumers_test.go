package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// storedLoad is a load in which 8 workers work off stored events.
type storedLoad struct {
	group   int // its topics are bench.GROUP.*
	topics  int
	events  int
	batch   int
	held    int // leases that another worker holds meanwhile
	ordered bool
}

// BenchmarkConsumersRate measures how fast workers pull and acknowledge a backlog.
func BenchmarkConsumersRate(b *testing.B) {
	queues, load := cluster.StartWorkQueues(b), storedLoad{topics: 1000, events: 30_000, batch: 100}
	rate := report.NewTable("consumers-rate", "Events acknowledged per second")
	rate.More, rate.Against = true, []string{rig.JetStreamAlways, rig.JetStreamDefault}
	for _, q := range queues {
		fillQueue(b, q, load)
	}
	for round := range rig.Rounds(b) {
		for _, q := range rig.InTurn(round, queues) {
			perSecond, _ := drainQueue(b, q, load)
			rate.Add("8 workers, batches of 100", q.Name, perSecond)
		}
	}
	rate.Write(b)
}

// fillQueue publishes a backlog, with a reserve so that the last batches are full.
func fillQueue(b *testing.B, q *cluster.WorkQueue, l storedLoad) {
	b.Helper()
	rig.InParallel(b, l.events+2000, 512, func(i int) error { return q.Publish(i, l.group+i%l.topics*cluster.Partitions) })
}

// drainQueue has a new consumer work off a backlog. It returns the events per second, and the µs of the nodes' CPU for each.
func drainQueue(b *testing.B, q *cluster.WorkQueue, l storedLoad) (rate, cpu float64) {
	b.Helper()
	name := fmt.Sprint("drain", q.Published.Add(1))
	rig.Must(b, q.Create(name, fmt.Sprintf("bench.%d.*", l.group), l.ordered))
	workers := openWorkers(b, q, name, 8)
	for held := 0; held < l.held; {
		n, _, err := workers[0](b.Context(), min(100, l.held-held), cluster.PullWait)
		rig.Must(b, err)
		held += n
	}
	syscall.Sync()
	var acked atomic.Int64
	before, began := q.Clock(b), time.Now()
	rig.InParallel(b, len(workers), len(workers), func(i int) error {
		for acked.Load() < int64(l.events) {
			n, ack, err := workers[i](b.Context(), l.batch, cluster.PullWait)
			if err != nil || n == 0 {
				return fmt.Errorf("%s: pull after %d events: %w", q.Name, acked.Load(), errors.Join(err, rig.ErrNone))
			}
			if err := ack(); err != nil {
				return fmt.Errorf("%s: ack: %w", q.Name, err)
			}
			acked.Add(int64(n))
		}
		return nil
	})
	rate, cpu = float64(acked.Load())/time.Since(began).Seconds(), rig.Microseconds(q.Clock(b)-before, int(acked.Load()))
	rig.Must(b, q.Remove(name))
	return rate, cpu
}

// openWorkers returns workers that are spread over the nodes.
func openWorkers(b *testing.B, q *cluster.WorkQueue, name string, n int) (workers []cluster.Puller) {
	b.Helper()
	for i := range n {
		pull, err := q.Open(i, name)
		rig.Must(b, err)
		workers = append(workers, pull)
	}
	return workers
}

// BenchmarkConsumersLatency measures how soon a waiting worker has an event, beside a long poll.
func BenchmarkConsumersLatency(b *testing.B) {
	const polled = "long poll"
	queues := cluster.StartWorkQueues(b)
	latency := report.NewTable("consumers-latency", "ms until a waiting worker has the event")
	latency.Against = []string{polled, rig.JetStreamAlways, rig.JetStreamDefault}
	measure := func(q *cluster.WorkQueue, name string, topic int, workers []cluster.Puller) {
		var fromAck rig.Latencies
		latency.MeasureLatencies(b, "from the publish", name, q.Processes, func() (fromStart rig.Latencies) {
			fromStart, fromAck = deliverToWorkers(b, q, topic, workers)
			return fromStart
		})
		latency.Add("from its acknowledgement, p99", name, max(0.01, fromAck.Percentile(99))) // the event can come first
	}
	for round := range rig.Rounds(b) {
		for _, q := range rig.InTurn(round, queues) {
			name, topic := fmt.Sprint("latency", round), 2*round*cluster.Partitions
			rig.Must(b, q.Create(name, cluster.Topic(topic), false))
			measure(q, q.Name, topic, openWorkers(b, q, name, len(q.Addrs)))
			if rig.Must(b, q.Remove(name)); q.Build != nil {
				measure(q, q.Build.Prefix+polled, topic+cluster.Partitions, longPolls(q, topic+cluster.Partitions))
			}
		}
	}
	latency.Write(b)
}

// longPolls returns a poll of a topic for each node. They share a cursor.
func longPolls(q *cluster.WorkQueue, topic int) (polls []cluster.Puller) {
	cursor := "earliest"
	for _, addr := range q.Addrs {
		polls = append(polls, func(context.Context, int, time.Duration) (int, func() error, error) {
			var page struct {
				Events []struct{}
				Cursor string
			}
			err := rig.GetJSON(fmt.Sprintf("http://%s/v1/events?topic=%s&after=%s&wait=4s", addr, cluster.Topic(topic), cursor), &page)
			cursor = page.Cursor
			return len(page.Events), func() error { return nil }, err
		})
	}
	return polls
}

// deliverToWorkers publishes one event at a time. Every pair of a publisher's node and a worker's node has its turn.
func deliverToWorkers(b *testing.B, q *cluster.WorkQueue, topic int, workers []cluster.Puller) (fromStart, fromAck rig.Latencies) {
	b.Helper()
	const warmUp, settleIn = 9, 3 * time.Millisecond
	pairs := len(workers) * len(workers)
	for i, end := 0, time.Now().Add(rig.TailSpan); i%pairs != 0 || time.Now().Before(end); i++ {
		var began, acked time.Time
		published := make(chan error)
		time.AfterFunc(settleIn, func() { // by then, the worker waits
			began = time.Now()
			err := q.Publish(i/len(workers), topic)
			acked = time.Now()
			published <- err
		})
		n, ack, err := workers[i%len(workers)](b.Context(), 1, cluster.PullWait)
		received := time.Now()
		if err = errors.Join(err, <-published); err != nil || n != 1 {
			b.Fatalf("%s: got %d events and %v, want 1", q.Name, n, err)
		}
		if rig.Must(b, ack()); i >= warmUp {
			fromStart, fromAck = append(fromStart, received.Sub(began)), append(fromAck, received.Sub(acked))
		}
	}
	return fromStart, fromAck
}

// BenchmarkConsumersIdle measures the CPU of the busiest node while nothing is published. The clusters run one after
// the other, since idle consumers are not free.
func BenchmarkConsumersIdle(b *testing.B) {
	idle := report.NewTable("consumers-idle", "% of a core on the busiest node")
	for _, v := range rig.Builds() {
		q := cluster.PushdQueue(b, v)
		measureIdleWorkers(b, q, idle)
		for _, p := range q.Processes {
			p.End()
		}
	}
	measureIdleWorkers(b, cluster.JetStreamQueue(b, false), idle)
	idle.Write(b)
}

func measureIdleWorkers(b *testing.B, q *cluster.WorkQueue, idle *report.Table) {
	b.Helper()
	const window = 2 * time.Second
	_, stop := startWaiting(b, q, 0, 1000)
	defer stop()
	<-time.After(window) // until the work of creating them is over
	for range rig.Rounds(b) {
		used := make([]time.Duration, len(q.Processes))
		for i, p := range q.Processes {
			used[i] = -p.Clock(b)
		}
		<-time.After(window)
		for i, p := range q.Processes {
			used[i] += p.Clock(b)
		}
		idle.Add("1,000 consumers with a waiting worker each", q.Name, 100*slices.Max(used).Seconds()/window.Seconds())
	}
}

// startWaiting creates the consumers from one number up to another, each with a topic and a worker of its own. A
// worker reports each event that it has acknowledged.
func startWaiting(b *testing.B, q *cluster.WorkQueue, from, to int) (acked []chan error, stop func()) {
	b.Helper()
	workers := make([]cluster.Puller, to-from)
	rig.InParallel(b, len(workers), 32, func(i int) (err error) {
		name := fmt.Sprint("waiting", from+i)
		if err = q.Create(name, cluster.Topic(waitingTopic(from+i)), false); err == nil {
			workers[i], err = q.Open(i, name)
		}
		return err
	})
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	for i, pull := range workers {
		done := make(chan error, 1)
		acked = append(acked, done)
		first := cluster.PullWait * time.Duration(i+1) / time.Duration(len(workers)) // spreads the renewals evenly
		wg.Go(func() {
			for wait := first; ctx.Err() == nil; wait = cluster.PullWait {
				if n, ack, err := pull(ctx, 1, wait); n > 0 {
					done <- ack()
				} else if err != nil && ctx.Err() == nil {
					b.Errorf("%s: pull: %v", q.Name, err)
					return
				}
			}
		})
	}
	return acked, func() { cancel(); wg.Wait() }
}

func waitingTopic(consumer int) int { return (100_000 + consumer) * cluster.Partitions }

// BenchmarkConsumersGrowth measures pushd's CPU per event with N and 10 N leases, topics and consumers.
func BenchmarkConsumersGrowth(b *testing.B) {
	queues, cost := cluster.PushdQueues(b), report.NewTable("consumers-growth", "µs of CPU per event")
	sizes := []string{"N", "10 N"}
	topics := []storedLoad{{group: 1, topics: 1000, events: 20_000, batch: 100, ordered: true}, {group: 2, topics: 10_000, events: 20_000, batch: 100, ordered: true}}
	for _, l := range topics {
		for _, q := range queues {
			fillQueue(b, q, l)
		}
	}
	drain := func(round int, label string, size int, l storedLoad) {
		for _, q := range rig.InTurn(round, queues) {
			_, cpu := drainQueue(b, q, l)
			cost.Add(label, q.Build.Prefix+sizes[size], cpu)
		}
	}
	for round := range rig.Rounds(b) {
		for i, held := range []int{100, 1000} {
			drain(round, "N = 100 leases held, beside 8 workers with batches of 10", i, storedLoad{group: 1, events: 5000, batch: 10, held: held})
		}
		for i, l := range topics {
			drain(round, "N = 1,000 ordered topics, 8 workers with batches of 100", i, l)
		}
	}
	acked := map[*cluster.WorkQueue][]chan error{}
	for i, consumers := range []int{100, 1000} {
		for _, q := range queues {
			more, stop := startWaiting(b, q, len(acked[q]), consumers)
			defer stop()
			acked[q] = append(acked[q], more...)
		}
		for round := range rig.Rounds(b) {
			for _, q := range rig.InTurn(round, queues) {
				cost.Add("N = 100 consumers, 50 events in flight", q.Build.Prefix+sizes[i], publishToEach(b, q, acked[q]))
			}
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "| %s | N | 10 N | Growth |\n|---|---|---|---|\n", cost.Unit)
	for _, load := range cost.Loads {
		small, large := cost.Median(load, sizes[0]), cost.Median(load, sizes[1])
		fmt.Fprintf(&text, "| %s | %s | %s | %.2f |\n", load, report.Figure(small), report.Figure(large), large/small)
	}
	report.WriteSection(b, cost.Name, text.String()+cost.Footer())
	cost.CompareBuilds(b)
}

// publishToEach gives the consumers events in turn. An event is in flight until its worker has acknowledged it. It
// returns the µs of the nodes' CPU per event.
func publishToEach(b *testing.B, q *cluster.WorkQueue, acked []chan error) float64 {
	b.Helper()
	const events, inFlight = 2000, 50
	before := q.Clock(b)
	rig.InParallel(b, inFlight, inFlight, func(lane int) error {
		for i := lane; i < events; i += inFlight {
			consumer := i % len(acked)
			err := q.Publish(i, waitingTopic(consumer))
			if err != nil {
				return err
			}
			select {
			case err = <-acked[consumer]:
			case <-time.After(cluster.PullWait):
				err = fmt.Errorf("consumer %d: %w", consumer, rig.ErrNone)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return rig.Microseconds(q.Clock(b)-before, events)
}
