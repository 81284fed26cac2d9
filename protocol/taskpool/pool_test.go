package taskpool

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkersRunTasksAtOnceAndFewStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		defer p.Close()
		for _, n := range []int{1, 1, 3 * maxIdleWorkers, 1} {
			var done atomic.Int64
			want := min(max(n, len(p.idle)), maxIdleWorkers)
			for range n {
				p.Go(func() { time.Sleep(time.Second); done.Add(1) })
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if int(done.Load()) != n || len(p.idle) != want {
				t.Errorf("got %d of %d tasks done and %d idle goroutines, want all and %d", done.Load(), n, len(p.idle), want)
			}
		}
	})
}

func TestClosingTheWorkersWaitsForTasksAndRefusesNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		started := true
		p.Go(func() {
			time.Sleep(time.Second)
			started = p.Go(func() { t.Error("a task ran after Close") })
		})
		if p.Close(); started {
			t.Error("Close returned before the task, or Go accepted another")
		}
	})
}
