package peers

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// partitions is how many each cluster has: pushd's default.
const partitions = 3

// system is a cluster of three nodes that store every event on each of them.
type system struct {
	name      string
	processes []*process
	addrs     []string // of the nodes' clients
	routes    []string // at which further NATS servers join
	published atomic.Int64

	// publish stores an event, and returns when it is acknowledged. The clients of
	// the nodes take turns; turn says whose it is.
	publish func(turn, topic int) error
}

// BenchmarkPublish measures replicated publishing by publishers that wait for each
// answer.
func BenchmarkPublish(b *testing.B) {
	systems := perBuild(func(v build) *system { return &startPushd(b, v, nil).system })
	for _, setup := range jetStreamSetups(true, false) {
		systems = append(systems, startJetStream(b, setup, loopback))
	}
	rate, cpu := newTable("publish-rate", "Events stored per second"), newTable("publish-cpu", "µs of CPU per event")
	rate.more = true
	rate.against, cpu.against = []string{jetStreamAlways, jetStreamDefault}, []string{jetStreamAlways, jetStreamDefault}
	latency := newTable("publish-latency", "ms until the acknowledgement")
	latency.against = rate.against
	for round := range rounds(b) {
		for _, topics := range []int{1, 1000} {
			for _, inFlight := range []int{1, 64, 512} {
				load := fmt.Sprintf("%s, %d in flight", map[int]string{1: "one topic", 1000: "1,000 topics"}[topics], inFlight)
				for _, s := range inTurn(round, systems) {
					publish := func(span time.Duration) latencies { return s.load(b, topics, inFlight, span) }
					var perSecond, each float64
					if inFlight == 512 {
						latency.measureLatencies(b, load, s.name, s.processes, func() (took latencies) {
							perSecond, each, took = s.measure(b, tailSpan, publish)
							return took
						})
					} else {
						perSecond, each, _ = s.measure(b, span, publish)
					}
					rate.add(load, s.name, perSecond)
					cpu.add(load, s.name, each)
				}
			}
		}
	}
	rate.write(b)
	cpu.write(b)
	latency.write(b)
}

const (
	jetStreamAlways  = "JetStream, always syncs"
	jetStreamDefault = "JetStream, default"
)

// measure returns the events that were acknowledged in a second, the µs of the
// nodes' CPU for each, and their latencies.
func (s *system) measure(b *testing.B, span time.Duration, load func(span time.Duration) latencies) (rate, cpu float64, took latencies) {
	b.Helper()
	syscall.Sync() // what the last one has left to write must not burden this one
	load(warm)
	before, began := s.clock(b), time.Now()
	took = load(span)
	return float64(len(took)) / time.Since(began).Seconds(), microseconds(s.clock(b)-before, len(took)), took
}

// load publishes for a while, and returns the latency of each event.
func (s *system) load(b *testing.B, topics, inFlight int, span time.Duration) latencies {
	b.Helper()
	deadline, took := time.Now().Add(span), make([]latencies, inFlight)
	failed := make([]error, inFlight)
	var wg sync.WaitGroup
	for i := range inFlight {
		wg.Go(func() {
			for began := time.Now(); began.Before(deadline) && failed[i] == nil; {
				n := int(s.published.Add(1))
				failed[i] = s.publish(n, n%topics)
				now := time.Now()
				took[i], began = append(took[i], now.Sub(began)), now
			}
		})
	}
	wg.Wait()
	if err := errors.Join(failed...); err != nil {
		b.Fatalf("publish to %s: %v", s.name, err)
	}
	return slices.Concat(took...)
}

// clock is the CPU time that the nodes have used.
func (s *system) clock(b *testing.B) (total time.Duration) {
	b.Helper()
	for _, p := range s.processes {
		total += p.clock(b)
	}
	return total
}

// memory returns the bytes that the nodes have in use.
func (s *system) memory(b *testing.B) (total int) {
	b.Helper()
	for _, p := range s.processes {
		total += p.proportionalBytes(b)
	}
	return total
}
