package simulation

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// stopEdges stops all edge nodes permanently, as an autoscaler does.
func (f *fleet) stopEdges() {
	var wg sync.WaitGroup
	edges := f.edgesUp()
	for _, i := range edges {
		wg.Go(func() { f.Stop(i) })
	}
	wg.Wait()
	for _, i := range edges {
		f.vacate(i)
		f.machines[i].disk = nil
	}
}

func (f *fleet) wantNoDialsToEdges() {
	f.Helper()
	for node, u := range f.traffic.during(func() { time.Sleep(10 * time.Second) }) {
		for i := range firstEdge {
			delete(u.dials, host(i))
		}
		if len(u.dials) > 0 {
			f.Errorf("%s: got the dials %v, want none to edge nodes that are gone", node, u.dials)
		}
	}
}

// settledHeap returns the live heap once the timers of stopped nodes have run out.
func settledHeap() int {
	time.Sleep(3 * time.Minute)
	runtime.GC()
	runtime.GC() // for pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestEdgeNodesComeAndGoWithoutATrace(t *testing.T) {
	const edges, atOnce, warmUp = 200, 10, 40
	const bytesPerEdge = 7 << 10 // half of that is in the catalog's log, on the simulated disk too
	inFleet(t, edges, func(f *fleet) {
		var before, goroutines int
		for gone := 0; gone < edges; gone += atOnce {
			if gone == warmUp {
				before, goroutines = settledHeap(), runtime.NumGoroutine()
			}
			f.startEdges(firstEdge+gone, atOnce)
			for _, i := range f.edgesUp() {
				f.joinRoom(i, i)
				f.send(i, "pointers", protocol.AckNone)
			}
			f.stopEdges()
			for range 12 {
				if h := f.node(0).Status(f.Context()).Health; h.Status != protocol.ClusterHealthy {
					f.Fatalf("after %d edge nodes have stopped: got %+v, want healthy", gone+atOnce, h)
				}
				time.Sleep(time.Second)
			}
		}
		grown := (settledHeap() - before) / (edges - warmUp) / simFounders
		f.Logf("a storage node keeps %d bytes per edge node that is gone", grown)
		if grown > bytesPerEdge {
			f.Errorf("got %d bytes more heap per storage node and edge node that is gone, want at most %d", grown, bytesPerEdge)
		}
		if got := runtime.NumGoroutine(); got > goroutines+edges/4 {
			f.Errorf("got %d goroutines, want about the %d after the first %d edge nodes", got, goroutines, warmUp)
		}
		f.wantNoDialsToEdges()
	})
}

func TestANodeThatWasDownForgetsTheEdgeNodesThatLeftMeanwhile(t *testing.T) {
	inFleet(t, 3, func(f *fleet) {
		f.startEdges(firstEdge, 3)
		f.Stop(2)
		f.stopEdges()
		time.Sleep(time.Minute)
		f.start(2)
		f.within(time.Minute, "the node's return", f.whole)
		f.snapshotAll() // so that no start replays a catalog that has them
		f.restartAll(f.Stop)
		time.Sleep(5 * time.Second)
		f.wantNoDialsToEdges()
	})
}
