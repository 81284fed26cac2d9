package rig

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Must fails the benchmark on an error.
func Must(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// ErrNone tells [Wait] that what it waits for is not there yet.
var ErrNone = errors.New("none yet")

// Wait asks until the answer is nil; a process has no other way to tell.
func Wait(b *testing.B, what string, ask func() error) {
	b.Helper()
	deadline := time.Now().Add(time.Minute)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			b.Fatalf("waiting for %s: %v", what, err)
		}
		<-tick.C
	}
}

// InParallel calls do for 0 to n-1, on a number of goroutines.
func InParallel(b *testing.B, n, goroutines int, do func(i int) error) {
	b.Helper()
	var next atomic.Int64
	var wg sync.WaitGroup
	failed := make([]error, goroutines)
	for g := range goroutines {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failed[g] == nil; i = int(next.Add(1)) - 1 {
				failed[g] = do(i)
			}
		})
	}
	wg.Wait()
	Must(b, errors.Join(failed...))
}
