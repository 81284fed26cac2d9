package peers

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// BenchmarkBaseline compares this pushd with the binary in PUSHD_BASELINE: idle memory, and
// the CPU of fan-out, polls and POST. A ratio above 1 means that this one is better. It only
// prints its tables.
func BenchmarkBaseline(b *testing.B) {
	baseline := requireBaseline(b)
	divide(b)
	builds := []peer{pushdNode(), pushdBuild("baseline", baseline)}
	memory, cpu := newTable("memory", "bytes per idle connection"), newTable("cpu", "µs of CPU per delivery or request")
	deliveries := []load{ // both builds' clients are connected at once, so each gets half of the open files
		{name: "one topic, 5,000 WebSockets", kind: webSocket, readers: 5000, burst: 1, window: 1},
		{name: "one topic, 5,000 SSE streams", kind: sse, readers: 5000, burst: 1, window: 1},
		{name: "one topic, 1,000 WebSockets, 64 events in flight", kind: webSocket, readers: 1000, burst: 32, window: 64},
		{name: "5,000 topics with a WebSocket each", kind: webSocket, readers: 5000, own: true, burst: 100, window: 1000},
		{name: "5,000 topics, a steady 2,000 events/s", kind: webSocket, readers: 5000, own: true, rate: steadyLoad.rate},
		{name: "long poll", kind: longPoll, readers: 1000, burst: 1, window: 1},
	}
	for range rounds(b) {
		var servers []*server
		for _, p := range builds {
			s := p.start(b)
			memory.add("WebSocket, each on its own topic", p.name, 1024*measureIdle(b, s, ownTopic).kib)
			s.end()
			s = p.start(b)
			memory.add("WebSocket, all on one topic", p.name, 1024*measureIdle(b, s, oneTopic).kib)
			servers = append(servers, s)
		}
		for _, l := range deliveries {
			cpu.interleave(b, l.name, servers, func(s *server) *crowd { return l.prepare(b, s) }, l.run)
		}
		for _, k := range []kind{shortPoll, post} {
			cpu.interleave(b, string(k), servers, func(s *server) *crowd { return prepareRequests(b, s, k, 64) }, (*crowd).answersFor)
		}
		for _, s := range servers {
			s.end()
		}
		slices.Reverse(builds) // so that neither always runs first
	}
	memory.printRounds()
	cpu.printRounds()
}

// BenchmarkBaselineConsumers compares the same two builds on three nodes each: publishing without consumers, and the
// consumer rows of the benchmarks page. It only prints its table.
func BenchmarkBaselineConsumers(b *testing.B) {
	baseline := requireBaseline(b)
	queues, costs := []*workQueue{pushdQueue(b), buildQueue(b, "baseline", baseline)}, newTable("consumers", "Cost")
	load := storedLoad{topics: 1000, events: 30_000, batch: 100}
	alternate := func(measure func(q *workQueue, round int)) {
		for round := range rounds(b) {
			for i := range queues {
				measure(queues[(i+round)%len(queues)], round)
			}
		}
	}
	alternate(func(q *workQueue, _ int) {
		before, began := q.clock(b), time.Now()
		q.fill(b, load)
		costs.add("µs per publish, without consumers", q.name, microseconds(time.Since(began), load.events))
		costs.add("µs of CPU per publish", q.name, microseconds(q.clock(b)-before, load.events))
	})
	alternate(func(q *workQueue, _ int) {
		perSecond, cpu := q.drain(b, load)
		costs.add("µs per acknowledged event", q.name, 1e6/perSecond)
		costs.add("µs of CPU per acknowledged event", q.name, cpu)
	})
	alternate(func(q *workQueue, round int) {
		name, topic := fmt.Sprint("latency", round), (load.topics+round)*partitions
		must(b, q.create(name, benchTopic(topic), false))
		fromStart, _ := q.deliver(b, topic, q.openAll(b, name, len(q.addrs)))
		costs.add("ms until a waiting worker has the event, p50", q.name, fromStart.percentile(50))
		costs.add("the same, p99", q.name, fromStart.percentile(99))
		must(b, q.remove(name))
	})
	for _, q := range queues {
		q.measureIdle(b, costs)
		for _, p := range q.processes {
			p.end()
		}
	}
	costs.printRounds()
}

// interleave measures one workload on all servers in short alternating turns. A shared machine's speed varies from one
// second to the next by more than two builds differ.
func (t *table) interleave(b *testing.B, name string, servers []*server, prepare func(*server) *crowd, run func(*crowd, time.Duration)) {
	const turns, turn = 16, 100 * time.Millisecond
	crowds, cpu, done := make([]*crowd, len(servers)), make([]time.Duration, len(servers)), make([]int, len(servers))
	for i, s := range servers {
		crowds[i] = prepare(s)
		defer crowds[i].leave()
	}
	for i, s := range servers {
		cpu[i], done[i] = s.clock(b), crowds[i].got
	}
	for range turns {
		for _, c := range crowds {
			run(c, turn)
		}
	}
	for i, s := range servers {
		t.add(name, s.name, microseconds(s.clock(b)-cpu[i], crowds[i].got-done[i]))
	}
}

// printRounds prints a table of two servers with each round's figure, so that a small
// difference can be compared with the noise.
func (t *table) printRounds() {
	first, second := t.servers[0], t.servers[1]
	fmt.Printf("\n| %s | %s | %s | Ratio of medians |\n|---|---|---|---|\n", t.unit, first, second)
	for _, l := range t.loads {
		fmt.Printf("| %s | %.4g | %.4g | %.2f |\n", l, t.rounds[cell{l, first}], t.rounds[cell{l, second}], t.median(l, second)/t.median(l, first))
	}
}
