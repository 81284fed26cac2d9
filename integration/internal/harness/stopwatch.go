package harness

import (
	"testing"
	"time"
)

// stopwatch checks a deadline that the guide promises. Only make chaos enforces it, since it runs one test at a time.
// Other runs share the machine, so they log the time. Tests in virtual time assert the same deadlines in every run: see
// waits_test.go, cut_test.go and deadlines_test.go in cmd/pushd/node, and the tests of cluster/presence.
type stopwatch struct{ Began time.Time }

func StartWatch() stopwatch { return stopwatch{time.Now()} }

func (w stopwatch) Elapsed() time.Duration { return time.Since(w.Began).Round(time.Millisecond) }

func (w stopwatch) WantWithin(t testing.TB, limit time.Duration, what string) {
	t.Helper()
	took := w.Elapsed()
	t.Logf("%s after %v", what, took)
	if Chaos() && took > limit {
		t.Errorf("%s after %v, want within %v", what, took, limit)
	}
}
