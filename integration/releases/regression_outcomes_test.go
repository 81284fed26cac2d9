package releases

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

// worseBy is how many times the release's share of failures counts as a regression. Where the release has none, one
// failure is enough.
const worseBy = 10

// outcome counts the attempts of one client.
type outcome struct {
	attempts, failures int
	first              error
}

func (o outcome) failedShare() float64 { return float64(o.failures) / float64(max(o.attempts, 1)) }

func (o outcome) String() string {
	if o.failures == 0 {
		return fmt.Sprintf("no failure in %d attempts", o.attempts)
	}
	return fmt.Sprintf("%d failures in %d attempts, first %.200q", o.failures, o.attempts, o.first)
}

// outcomes is what the clients of one trial have met.
type outcomes struct {
	mu       sync.Mutex // guards byClient
	byClient map[string]outcome
}

func newOutcomes() *outcomes { return &outcomes{byClient: map[string]outcome{}} }

func (all *outcomes) record(client string, err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	o := all.byClient[client]
	o.attempts++
	if err != nil {
		o.failures++
	}
	if o.first == nil {
		o.first = err
	}
	all.byClient[client] = o
}

func (all *outcomes) of(client string) outcome {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byClient[client]
}

// failed returns the clients that had a failure, in order.
func (all *outcomes) failed() []string {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all.byClient)), func(client string) bool { return all.byClient[client].failures == 0 })
}

// worseThan returns the clients that a release served, and these outcomes did not.
func (all *outcomes) worseThan(release *outcomes) []string {
	return slices.DeleteFunc(all.failed(), func(client string) bool {
		return all.of(client).failedShare() <= worseBy*release.of(client).failedShare()
	})
}

func (all *outcomes) String() string {
	failed := all.failed()
	lines := []string{fmt.Sprintf("%d clients had failures", len(failed))}
	for _, client := range failed {
		lines = append(lines, fmt.Sprintf("%s: %v", client, all.of(client)))
	}
	return strings.Join(lines, "\n")
}

func TestOnlyAClientThatTheReleaseServedCountsAsWorse(t *testing.T) {
	failing := func(percent int) *outcomes {
		all := newOutcomes()
		for range percent {
			all.record("publish", errors.New("refused"))
		}
		for range 100 - percent {
			all.record("publish", nil)
		}
		return all
	}
	for _, c := range []struct {
		release, build int
		worse          bool
	}{{0, 0, false}, {0, 1, true}, {1, 0, false}, {1, 3, false}, {1, 50, true}, {60, 100, false}} {
		release, build := failing(c.release), failing(c.build)
		if got := len(build.worseThan(release)) > 0; got != c.worse {
			t.Errorf("got worse = %v, want %v\nrelease: %v\nbuild: %v", got, c.worse, release, build)
		}
	}
}
