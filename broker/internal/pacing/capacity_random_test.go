package pacing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// world uses the slots as a dispatcher does.
type world struct {
	*Slots
	now     time.Time
	backlog map[*Endpoint]int
	ready   []*Endpoint
	flight  []flight
}

type flight struct {
	*Endpoint
	claim *Claim
}

func (w *world) pump() {
	for {
		e := w.NextWaiting(w.now)
		if e == nil && len(w.ready) == 0 {
			return
		} else if e == nil {
			e, w.ready = w.ready[0], w.ready[1:]
		}
		if w.backlog[e] == 0 || e.Busy() {
			continue
		}
		if claim, ok := w.Admit(e, w.now); ok {
			w.Acquire(e, &claim, 0, w.now)
			w.backlog[e]--
			w.flight, w.ready = append(w.flight, flight{e, &claim}), append(w.ready, e)
		}
	}
}

func (w *world) finish(i int, took time.Duration, fails bool) {
	f := w.flight[i]
	w.flight = slices.Delete(w.flight, i, i+1)
	if f.NoteLatency(w.now.Add(-took), took); fails {
		f.Fail(&Failure{Began: w.now.Add(-took), Ended: w.now, Blamed: true})
	} else {
		f.claim.NoteResponse(w.now)
		f.Succeed(w.now.Add(-took), false)
	}
	w.Release(f.Endpoint, f.claim)
	w.ready = append(w.ready, f.Endpoint)
}

func (w *world) step(random *rand.Rand, e *Endpoint) {
	w.now = w.now.Add(time.Duration(random.IntN(50)) * time.Millisecond)
	switch what := random.IntN(10); {
	case what == 0 || e.host == nil:
		w.Register(e, Settings{Host: fmt.Sprint(random.IntN(3)), Owner: []string{"", "a", "b"}[random.IntN(3)], Concurrency: 1 << random.IntN(5)})
	case what == 1:
		w.backlog[e] = 0 // as a pause does
	case what < 5 || len(w.flight) == 0:
		w.backlog[e] += 1 + random.IntN(3)
	case what < 8:
		w.EndStart(w.flight[random.IntN(len(w.flight))].claim)
	default:
		w.finish(random.IntN(len(w.flight)), 2*time.Second>>random.IntN(8), random.IntN(9) == 0)
	}
	w.ready = append(w.ready, e)
	w.pump()
}

func TestRandomUseLeaksNoSlotAndStallsNoEndpoint(t *testing.T) {
	for seed := range uint64(300) {
		random, endpoints := rand.New(rand.NewPCG(seed, 0)), make([]Endpoint, 30)
		w := &world{Slots: NewSlots(16, 1), now: time.Unix(1e9, 0), backlog: map[*Endpoint]int{}}
		for range 10 + random.IntN(300) {
			if w.step(random, &endpoints[random.IntN(len(endpoints))]); w.InFlight() > w.all.limit {
				t.Fatalf("seed %d: got %d requests, want at most %d", seed, w.InFlight(), w.all.limit)
			}
		}
		for ; len(w.flight) > 0; w.pump() {
			w.finish(0, time.Millisecond, false)
		}
		for i := range endpoints {
			if left := w.backlog[&endpoints[i]]; left > 0 {
				t.Fatalf("seed %d: endpoint %d has %d events left on an idle node", seed, i, left)
			}
		}
		if leaks := w.Probe().Leaks(); len(leaks) > 0 {
			t.Fatalf("seed %d: %v", seed, leaks)
		}
	}
}
