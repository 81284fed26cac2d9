package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore/disk"
)

// A cluster across zones.
const (
	zoneRoundTrip = time.Millisecond
	zoneSync      = 2 * time.Millisecond
	// leastPath is the least time from one edge node to another: to the leader, to a follower and back, and on.
	leastPath = 2*zoneRoundTrip + zoneSync
)

// acrossZones runs a test with three storage nodes and two edge nodes.
func acrossZones(t *testing.T, test func(*fleet)) {
	inSim(t, func(_ *testing.T, s *sim) {
		f, syncs := &fleet{sim: s}, new(syncDelay)
		s.machines = make([]simMachine, firstEdge+2)
		s.edges, s.alike, s.partitions = true, true, 3
		s.wrapFS = func(_ int, fs disk.FS) disk.FS { return delayedFS{fs, syncs} }
		s.net.SetLatency(zoneRoundTrip / 2)
		s.found()
		f.startEdges(firstEdge, 2)
		time.Sleep(10 * time.Second) // leaders spread one at a time
		syncs.set(zoneSync)
		defer syncs.set(0)
		test(f)
	})
}

// medianPath publishes on one edge node at random times, and returns the median time until the other has the event.
func (f *fleet) medianPath(events, perSecond int) time.Duration {
	const topics = 500
	var (
		running sync.WaitGroup
		took    []time.Duration
		origin  = time.Now()
		chance  = newChance(1, 1)
	)
	f.receive(&running, firstEdge+1, "user.*", events, func(e *broker.Record) {
		sent, _ := strconv.Atoi(string(e.Data))
		took = append(took, time.Since(origin)-time.Duration(sent))
	})
	time.Sleep(time.Second)
	for i := range events {
		time.Sleep(time.Duration(chance.ExpFloat64() * float64(time.Second) / float64(perSecond)))
		event := protocol.Event{Topic: fmt.Sprint("user.", i%topics), Data: fmt.Append(nil, int(time.Since(origin)))}
		running.Go(func() {
			_, err := f.node(firstEdge).Broker.Publish(f.Context(), &protocol.Publish{Event: event})
			f.wrong(err)
		})
	}
	running.Wait()
	slices.Sort(took)
	return took[len(took)/2]
}

func TestAnEventCrossesZonesInLittleMoreThanTheMinimum(t *testing.T) {
	for _, load := range []struct {
		events, perSecond int
		most              float64 // times leastPath
	}{{20, 10, 1.05}, {1000, 2000, 1.7}} {
		t.Run(fmt.Sprint(load.perSecond, " per second"), func(t *testing.T) {
			if testing.Short() && load.events > 100 {
				t.Skip("-short measures only the light load")
			}
			acrossZones(t, func(f *fleet) {
				ratio := float64(f.medianPath(load.events, load.perSecond)) / float64(leastPath)
				f.Logf("the median is %.2f times the minimum", ratio)
				if ratio < 1 || ratio > load.most {
					f.Errorf("got %.2f times the minimum, want 1 to %.2f", ratio, load.most)
				}
			})
		})
	}
}

func TestANodeThatIsFarFromItsLeaderBecomesReadyAfterARestart(t *testing.T) {
	inSim(t, func(_ *testing.T, s *sim) {
		s.found()
		far := (s.leader() + 1) % simFounders
		s.Stop(far)
		s.net.Degrade(host(far), 0, 110*time.Millisecond)
		s.Start(far)
		s.within(30*time.Second, "the node ready", func() bool { return s.node(far).CheckReady() == nil })
	})
}
