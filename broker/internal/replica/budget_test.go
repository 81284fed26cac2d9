package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
)

// together returns how long some goroutines take that each run a piece of work of 2 ms ten times.
func together(goroutines int, run func(work func())) time.Duration {
	var wg sync.WaitGroup
	began := time.Now()
	for range goroutines {
		wg.Go(func() {
			for range 10 {
				run(func() { time.Sleep(2 * time.Millisecond) })
			}
		})
	}
	wg.Wait()
	return time.Since(began)
}

func TestBackgroundStepsTakeTurnsAndRestHalfOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got, want := together(3, NewBudget().step), 120*time.Millisecond; got != want {
			t.Errorf("got %v for 60 ms of work, want %v", got, want)
		}
	})
}

func TestReadsOverlapUpToTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := budgetFor(6)
		read := func(f func()) { b.read(func() {}, f) }
		if got, want := together(2*cap(b.reads), read), 40*time.Millisecond; got != want || cap(b.reads) < 3 {
			t.Errorf("got %v with %d reads at once, want %v with at least 3", got, cap(b.reads), want)
		}
	})
}

func TestReadsLeaveAProcessorFreeAndStillOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, disk := budgetFor(2), make(chan struct{})
		var wg sync.WaitGroup
		var prefetched, blocked atomic.Int32
		for range 2 * minDiskReads {
			wg.Go(func() {
				b.read(func() { prefetched.Add(1) }, func() {
					blocked.Add(1)
					<-disk
				})
			})
		}
		synctest.Wait()
		if blocked.Load() != 1 || prefetched.Load() != minDiskReads-1 {
			t.Errorf("got %d blocked and %d prefetched reads, want 1 and %d", blocked.Load(), prefetched.Load(), minDiskReads-1)
		}
		close(disk)
		wg.Wait()
	})
}

func TestReadersOfAWrongIndexShareOneRebuildAndLeaveTheBudgetToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.store(10, 2, "t%d")
		f.cutSegment()
		s, b := f.p.segments[0], f.p.budget
		swapped, err := s.Rescan(func(topic string) uint32 { return f.p.slotOf(map[string]string{"t0": "t1", "t1": "t0"}[topic]) })
		f.check(err)
		f.p.replaceIndex(s, swapped)

		b.rescans <- struct{}{} // another rebuild is in progress
		var wg sync.WaitGroup
		rebuilt := make([]*segment.Index, 2*cap(b.reads))
		for i := range rebuilt {
			wg.Go(func() {
				if r, err := f.p.Read(queryOf(t, []string{"t0"}, 0, 100)); err != nil || len(r.Records) != 5 || r.Records[0].Topic != "t0" {
					t.Errorf("got %d records, %v; want the 5 of t0", len(r.Records), err)
				}
				rebuilt[i] = f.p.indexOf(s)
			})
		}
		synctest.Wait()
		if len(b.reads) > 0 || f.p.indexOf(s) != swapped {
			t.Errorf("got %d reads in flight and a rebuilt index: %v; want all to wait outside the budget", len(b.reads), f.p.indexOf(s) != swapped)
		}
		<-b.rescans
		wg.Wait()
		if n := len(slices.Compact(rebuilt)); n != 1 {
			t.Errorf("got %d rebuilt indexes, want 1", n)
		}
	})
}
