package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Partitions is how many each cluster has: pushd's default.
const Partitions = 3

// Payload is the data of each event that a cluster stores.
var Payload = []byte(strings.Repeat("x", 256))

// Topic is the name that [System.Publish] gives a topic's number.
func Topic(topic int) string { return fmt.Sprintf("bench.%d.%d", topic%Partitions, topic) }

// System is a cluster of three nodes that store every event on each of them.
type System struct {
	Name      string
	Processes []*proc.Process
	Addrs     []string // of the nodes' clients
	Routes    []string // at which further NATS servers join
	Published atomic.Int64

	// Publish stores an event, and returns when it is acknowledged. The clients of
	// the nodes take turns; turn says whose it is.
	Publish func(turn, topic int) error
}

// Measure returns the events that were acknowledged in a second, the µs of the
// nodes' CPU for each, and their latencies.
func (s *System) Measure(b *testing.B, span time.Duration, load func(span time.Duration) rig.Latencies) (rate, cpu float64, took rig.Latencies) {
	b.Helper()
	syscall.Sync() // what the last one has left to write must not burden this one
	load(rig.Warm)
	before, began := s.Clock(b), time.Now()
	took = load(span)
	return float64(len(took)) / time.Since(began).Seconds(), rig.Microseconds(s.Clock(b)-before, len(took)), took
}

// Load publishes for a while, and returns the latency of each event.
func (s *System) Load(b *testing.B, topics, inFlight int, span time.Duration) rig.Latencies {
	b.Helper()
	deadline, took := time.Now().Add(span), make([]rig.Latencies, inFlight)
	failed := make([]error, inFlight)
	var wg sync.WaitGroup
	for i := range inFlight {
		wg.Go(func() {
			for began := time.Now(); began.Before(deadline) && failed[i] == nil; {
				n := int(s.Published.Add(1))
				failed[i] = s.Publish(n, n%topics)
				now := time.Now()
				took[i], began = append(took[i], now.Sub(began)), now
			}
		})
	}
	wg.Wait()
	if err := errors.Join(failed...); err != nil {
		b.Fatalf("publish to %s: %v", s.Name, err)
	}
	return slices.Concat(took...)
}

// Clock is the CPU time that the nodes have used.
func (s *System) Clock(b *testing.B) (total time.Duration) {
	b.Helper()
	for _, p := range s.Processes {
		total += p.Clock(b)
	}
	return total
}

// Memory returns the bytes that the nodes have in use.
func (s *System) Memory(b *testing.B) (total int) {
	b.Helper()
	for _, p := range s.Processes {
		total += p.ProportionalBytes(b)
	}
	return total
}
