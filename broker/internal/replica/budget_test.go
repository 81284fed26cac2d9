package replica

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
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
		b := NewBudget()
		if got, want := together(2*cap(b.reads), b.read), 40*time.Millisecond; got != want || cap(b.reads) < 3 {
			t.Errorf("got %v with %d reads at once, want %v with at least 3", got, cap(b.reads), want)
		}
	})
}
