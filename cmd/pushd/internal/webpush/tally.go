package webpush

import (
	"log/slog"
	"maps"
	"sync"
	"time"
)

// Outcome labels the attempts that one push provider has had with one result.
type Outcome struct{ Service, Result string }

// notAllowed is the provider of an endpoint that this node's settings do not allow.
const notAllowed = "other"

// tally counts attempts, and logs the cause of some failures.
type tally struct {
	log *slog.Logger

	mu       sync.Mutex // guards what follows
	attempts map[Outcome]uint64
	logged   map[Outcome]time.Time
}

// newTally starts every counter at 0, so that alerts see the first failure.
func newTally(providers []string, log *slog.Logger) *tally {
	t := &tally{log: log, attempts: map[Outcome]uint64{{notAllowed, string(failed)}: 0}, logged: map[Outcome]time.Time{}}
	for _, provider := range providers {
		for _, r := range []result{delivered, gone, refused, failed, deferred} {
			t.attempts[Outcome{provider, string(r)}] = 0
		}
	}
	return t
}

func (t *tally) record(provider, topic, device string, a attempt) {
	o := Outcome{provider, string(a.result)}
	t.mu.Lock()
	t.attempts[o]++
	due := a.failure != "" && time.Since(t.logged[o]) >= logPeriod
	if due {
		t.logged[o] = time.Now()
	}
	t.mu.Unlock()
	if due {
		t.log.Warn("web push request failed", "service", provider, "topic", topic, "device", device, "err", a.failure)
	}
}

func (t *tally) counts() map[Outcome]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.attempts)
}
