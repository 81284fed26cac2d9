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
	queues, load := startWorkQueues(b), storedLoad{topics: 1000, events: 30_000, batch: 100}
	rate := newTable("consumers-rate", "Events acknowledged per second")
	rate.more, rate.against = true, []string{jetStreamAlways, jetStreamDefault}
	for _, q := range queues {
		q.fill(b, load)
	}
	for round := range rounds(b) {
		for _, q := range inTurn(round, queues) {
			perSecond, _ := q.drain(b, load)
			rate.add("8 workers, batches of 100", q.name, perSecond)
		}
	}
	rate.write(b)
}

// fill publishes a backlog, with a reserve so that the last batches are full.
func (q *workQueue) fill(b *testing.B, l storedLoad) {
	b.Helper()
	inParallel(b, l.events+2000, 512, func(i int) error { return q.publish(i, l.group+i%l.topics*partitions) })
}

// drain has a new consumer work off a backlog. It returns the events per second, and the µs of the nodes' CPU for each.
func (q *workQueue) drain(b *testing.B, l storedLoad) (rate, cpu float64) {
	b.Helper()
	name := fmt.Sprint("drain", q.published.Add(1))
	must(b, q.create(name, fmt.Sprintf("bench.%d.*", l.group), l.ordered))
	workers := q.openAll(b, name, 8)
	for held := 0; held < l.held; {
		n, _, err := workers[0](b.Context(), min(100, l.held-held), pullWait)
		must(b, err)
		held += n
	}
	syscall.Sync()
	var acked atomic.Int64
	before, began := q.clock(b), time.Now()
	inParallel(b, len(workers), len(workers), func(i int) error {
		for acked.Load() < int64(l.events) {
			n, ack, err := workers[i](b.Context(), l.batch, pullWait)
			if err != nil || n == 0 {
				return fmt.Errorf("%s: pull after %d events: %w", q.name, acked.Load(), errors.Join(err, errNone))
			}
			if err := ack(); err != nil {
				return fmt.Errorf("%s: ack: %w", q.name, err)
			}
			acked.Add(int64(n))
		}
		return nil
	})
	rate, cpu = float64(acked.Load())/time.Since(began).Seconds(), microseconds(q.clock(b)-before, int(acked.Load()))
	must(b, q.remove(name))
	return rate, cpu
}

// openAll returns workers that are spread over the nodes.
func (q *workQueue) openAll(b *testing.B, name string, n int) (workers []puller) {
	b.Helper()
	for i := range n {
		pull, err := q.open(i, name)
		must(b, err)
		workers = append(workers, pull)
	}
	return workers
}

// BenchmarkConsumersLatency measures how soon a waiting worker has an event, beside a long poll.
func BenchmarkConsumersLatency(b *testing.B) {
	const polled = "long poll"
	queues := startWorkQueues(b)
	latency := newTable("consumers-latency", "ms until a waiting worker has the event")
	latency.against = []string{polled, jetStreamAlways, jetStreamDefault}
	measure := func(q *workQueue, name string, topic int, workers []puller) {
		var fromAck latencies
		latency.measureLatencies(b, "from the publish", name, q.processes, func() (fromStart latencies) {
			fromStart, fromAck = q.deliver(b, topic, workers)
			return fromStart
		})
		latency.add("from its acknowledgement, p99", name, max(0.01, fromAck.percentile(99))) // the event can come first
	}
	for round := range rounds(b) {
		for _, q := range inTurn(round, queues) {
			name, topic := fmt.Sprint("latency", round), 2*round*partitions
			must(b, q.create(name, benchTopic(topic), false))
			measure(q, q.name, topic, q.openAll(b, name, len(q.addrs)))
			if must(b, q.remove(name)); q.build != nil {
				measure(q, q.build.prefix+polled, topic+partitions, q.longPolls(topic+partitions))
			}
		}
	}
	latency.write(b)
}

// longPolls returns a poll of a topic for each node. They share a cursor.
func (q *workQueue) longPolls(topic int) (polls []puller) {
	cursor := "earliest"
	for _, addr := range q.addrs {
		polls = append(polls, func(context.Context, int, time.Duration) (int, func() error, error) {
			var page struct {
				Events []struct{}
				Cursor string
			}
			err := getJSON(fmt.Sprintf("http://%s/v1/events?topic=%s&after=%s&wait=4s", addr, benchTopic(topic), cursor), &page)
			cursor = page.Cursor
			return len(page.Events), func() error { return nil }, err
		})
	}
	return polls
}

// deliver publishes one event at a time. Every pair of a publisher's node and a worker's node has its turn.
func (q *workQueue) deliver(b *testing.B, topic int, workers []puller) (fromStart, fromAck latencies) {
	b.Helper()
	const warmUp, settleIn = 9, 3 * time.Millisecond
	pairs := len(workers) * len(workers)
	for i, end := 0, time.Now().Add(tailSpan); i%pairs != 0 || time.Now().Before(end); i++ {
		var began, acked time.Time
		published := make(chan error)
		time.AfterFunc(settleIn, func() { // by then, the worker waits
			began = time.Now()
			err := q.publish(i/len(workers), topic)
			acked = time.Now()
			published <- err
		})
		n, ack, err := workers[i%len(workers)](b.Context(), 1, pullWait)
		received := time.Now()
		if err = errors.Join(err, <-published); err != nil || n != 1 {
			b.Fatalf("%s: got %d events and %v, want 1", q.name, n, err)
		}
		if must(b, ack()); i >= warmUp {
			fromStart, fromAck = append(fromStart, received.Sub(began)), append(fromAck, received.Sub(acked))
		}
	}
	return fromStart, fromAck
}

// BenchmarkConsumersIdle measures the CPU of the busiest node while nothing is published. The clusters run one after
// the other, since idle consumers are not free.
func BenchmarkConsumersIdle(b *testing.B) {
	idle := newTable("consumers-idle", "% of a core on the busiest node")
	for _, v := range builds() {
		q := pushdQueue(b, v)
		q.measureIdle(b, idle)
		for _, p := range q.processes {
			p.end()
		}
	}
	jetStreamQueue(b, false).measureIdle(b, idle)
	idle.write(b)
}

func (q *workQueue) measureIdle(b *testing.B, idle *table) {
	b.Helper()
	const window = 2 * time.Second
	_, stop := q.startWaiting(b, 0, 1000)
	defer stop()
	<-time.After(window) // until the work of creating them is over
	for range rounds(b) {
		used := make([]time.Duration, len(q.processes))
		for i, p := range q.processes {
			used[i] = -p.clock(b)
		}
		<-time.After(window)
		for i, p := range q.processes {
			used[i] += p.clock(b)
		}
		idle.add("1,000 consumers with a waiting worker each", q.name, 100*slices.Max(used).Seconds()/window.Seconds())
	}
}

// startWaiting creates the consumers from one number up to another, each with a topic and a worker of its own. A
// worker reports each event that it has acknowledged.
func (q *workQueue) startWaiting(b *testing.B, from, to int) (acked []chan error, stop func()) {
	b.Helper()
	workers := make([]puller, to-from)
	inParallel(b, len(workers), 32, func(i int) (err error) {
		name := fmt.Sprint("waiting", from+i)
		if err = q.create(name, benchTopic(waitingTopic(from+i)), false); err == nil {
			workers[i], err = q.open(i, name)
		}
		return err
	})
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	for i, pull := range workers {
		done := make(chan error, 1)
		acked = append(acked, done)
		first := pullWait * time.Duration(i+1) / time.Duration(len(workers)) // spreads the renewals evenly
		wg.Go(func() {
			for wait := first; ctx.Err() == nil; wait = pullWait {
				if n, ack, err := pull(ctx, 1, wait); n > 0 {
					done <- ack()
				} else if err != nil && ctx.Err() == nil {
					b.Errorf("%s: pull: %v", q.name, err)
					return
				}
			}
		})
	}
	return acked, func() { cancel(); wg.Wait() }
}

func waitingTopic(consumer int) int { return (100_000 + consumer) * partitions }

// BenchmarkConsumersGrowth measures pushd's CPU per event with N and 10 N leases, topics and consumers.
func BenchmarkConsumersGrowth(b *testing.B) {
	queues, cost := pushdQueues(b), newTable("consumers-growth", "µs of CPU per event")
	sizes := []string{"N", "10 N"}
	topics := []storedLoad{{group: 1, topics: 1000, events: 20_000, batch: 100, ordered: true}, {group: 2, topics: 10_000, events: 20_000, batch: 100, ordered: true}}
	for _, l := range topics {
		for _, q := range queues {
			q.fill(b, l)
		}
	}
	drain := func(round int, label string, size int, l storedLoad) {
		for _, q := range inTurn(round, queues) {
			_, cpu := q.drain(b, l)
			cost.add(label, q.build.prefix+sizes[size], cpu)
		}
	}
	for round := range rounds(b) {
		for i, held := range []int{100, 1000} {
			drain(round, "N = 100 leases held, beside 8 workers with batches of 10", i, storedLoad{group: 1, events: 5000, batch: 10, held: held})
		}
		for i, l := range topics {
			drain(round, "N = 1,000 ordered topics, 8 workers with batches of 100", i, l)
		}
	}
	acked := map[*workQueue][]chan error{}
	for i, consumers := range []int{100, 1000} {
		for _, q := range queues {
			more, stop := q.startWaiting(b, len(acked[q]), consumers)
			defer stop()
			acked[q] = append(acked[q], more...)
		}
		for round := range rounds(b) {
			for _, q := range inTurn(round, queues) {
				cost.add("N = 100 consumers, 50 events in flight", q.build.prefix+sizes[i], q.publishToEach(b, acked[q]))
			}
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "| %s | N | 10 N | Growth |\n|---|---|---|---|\n", cost.unit)
	for _, load := range cost.loads {
		small, large := cost.median(load, sizes[0]), cost.median(load, sizes[1])
		fmt.Fprintf(&text, "| %s | %s | %s | %.2f |\n", load, figure(small), figure(large), large/small)
	}
	writeSection(b, cost.name, text.String()+cost.footer())
	cost.compareBuilds(b)
}

// publishToEach gives the consumers events in turn. An event is in flight until its worker has acknowledged it. It
// returns the µs of the nodes' CPU per event.
func (q *workQueue) publishToEach(b *testing.B, acked []chan error) float64 {
	b.Helper()
	const events, inFlight = 2000, 50
	before := q.clock(b)
	inParallel(b, inFlight, inFlight, func(lane int) error {
		for i := lane; i < events; i += inFlight {
			consumer := i % len(acked)
			err := q.publish(i, waitingTopic(consumer))
			if err != nil {
				return err
			}
			select {
			case err = <-acked[consumer]:
			case <-time.After(pullWait):
				err = fmt.Errorf("consumer %d: %w", consumer, errNone)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return microseconds(q.clock(b)-before, events)
}
