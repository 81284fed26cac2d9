package simulation

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/integration/witness"
)

const (
	clockAge   = 2 * time.Minute // max_age of the topic "timed", and the lease of the consumer "jobs"
	clockError = time.Second     // by which either may end early
)

// TestClustersSurviveWrongClocks plays random histories in which nodes start in any order while one clock is slow or
// fast, mostly after a stop of all nodes. No event may expire before its max_age, no lease may end early, and a
// subscriber without hist may get no history. Scheduled events must be published once, and not early.
// PUSHD_SEED is the first history, and a third of PUSHD_SEEDS are played.
func TestClustersSurviveWrongClocks(t *testing.T) {
	seeds, first := 12, number("PUSHD_SEED", 1)
	if testing.Short() {
		seeds = 3
	}
	for seed := first; seed < first+(number("PUSHD_SEEDS", seeds)+2)/3; seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				s := newSim(t, uint64(seed), dir)
				defer s.end()
				s.partitions = 1
				playClocks(s, uint64(seed))
			})
		})
	}
}

// clockHistory records what clients were told, by the true time.
type clockHistory struct {
	*sim
	api clockClient

	mu      sync.Mutex           // guards what follows
	events  int                  // for their names
	sent    map[string]time.Time // acknowledged events of "timed"
	acked   map[string]time.Time // events of "jobs"
	leased  map[string]time.Time // when the last successful pull of an event was sent
	cursors map[string]time.Time // of subscribers without hist, and when they first subscribed
}

func pick[T any](s *sim, list ...T) T { return list[s.chance.IntN(len(list))] }

func playClocks(s *sim, seed uint64) {
	h := &clockHistory{sim: s, api: s.clockClient(), sent: map[string]time.Time{}, acked: map[string]time.Time{}, leased: map[string]time.Time{}, cursors: map[string]time.Time{}}
	right := pick(s, 0, 3*time.Hour, -3*time.Hour) // of the other clocks, so that a date from time.Now is wrong
	s.setClocks(right, right, right)
	s.found()
	h.api.must(0, http.MethodPut, "/v1/policies/timed", `{"max_age":"`+clockAge.String()+`"}`)
	h.api.must(0, http.MethodPut, "/v1/consumers/jobs", `{"topics":["jobs"],"lease":"`+clockAge.String()+`"}`)
	o := s.witnessOptions(seed, &witness.Counts{})
	o.Pause, o.Patience, o.Ahead = 2*time.Second, 3*clock.AgreementWait, right
	schedulers := witness.StartSchedulers(o)
	defer schedulers.Stop()
	h.use(0)
	time.Sleep(time.Second)

	wrong, skew := s.chance.IntN(simFounders), pick(s, -48*time.Hour, -time.Hour, -time.Hour, time.Hour, 48*time.Hour)
	order := s.chance.Perm(simFounders)
	if s.chance.IntN(4) == 0 {
		order = slices.DeleteFunc(order, func(i int) bool { return i == (wrong+1)%simFounders }) // that one keeps running
	}
	for _, i := range order {
		s.Crash(i)
	}
	if len(order) == simFounders {
		time.Sleep(10 * time.Minute)
	}
	clocks := []time.Duration{right, right, right}
	clocks[wrong] += skew
	s.setClocks(clocks...)
	s.Note("the clock of %s is %v ahead", s.name(wrong), skew)
	h.startInOrder(order)
	h.check()

	s.setClocks(right, right, right)
	for _, i := range []int{s.leader(), wrong} {
		s.Stop(i)
		h.use(s.up()[0])
		s.Start(i)
		s.within(time.Minute, "the cluster whole again", s.whole)
	}
	h.check()
	time.Sleep(75 * time.Second) // a large correction would have applied
	h.check()
	schedulers.Finish()
}

// clocksOf returns the clocks of a machine that was booted long before the simulation began.
func (s *sim) clocksOf(i int) clock.Machine {
	booted := time.Now().Add(-24 * time.Hour)
	return clock.Machine{
		Wall: func() time.Time { return time.Now().Add(s.aheadOf(i)) },
		Uptime: func() time.Duration {
			s.mu.Lock()
			defer s.mu.Unlock()
			return time.Since(booted) + s.asleep
		},
	}
}

// suspendAll lets time pass in which no machine runs, and which their monotonic clocks leave out.
func (s *sim) suspendAll(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ahead := map[int]time.Duration{}
	for i := range s.machines {
		ahead[i] = s.ahead[i] + d
	}
	s.ahead, s.asleep = ahead, s.asleep+d
}

// setClocks sets how far each machine's wall clock is ahead.
func (s *sim) setClocks(ahead ...time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ahead = maps.Collect(slices.All(ahead))
}

// startInOrder starts nodes while clients use those that run. The first may be alone for longer than it waits for
// agreement. Two are not: they would take the later clock, right or not.
func (h *clockHistory) startInOrder(order []int) {
	var clients sync.WaitGroup
	done := make(chan struct{})
	defer clients.Wait()
	defer close(done)
	for n, i := range order {
		h.Start(i)
		clients.Go(func() {
			for {
				h.use(i)
				select {
				case <-done:
					return
				case <-time.After(time.Second):
				}
			}
		})
		pause := pick(h.sim, 0, 100*time.Millisecond, 4*time.Second, 12*time.Second)
		if n == 0 && h.chance.IntN(3) == 0 {
			pause = clock.AgreementWait + 5*time.Second
		}
		time.Sleep(pause)
	}
	h.within(20*time.Second, "the cluster whole again", h.whole)
}

// use subscribes, publishes and pulls on a node. Any request may fail.
func (h *clockHistory) use(node int) {
	h.listen(node, "latest", time.Now())
	h.mu.Lock()
	h.events++
	name := fmt.Sprint("e", h.events)
	h.mu.Unlock()
	if sent := time.Now(); h.api.publish(node, "timed", name) == nil {
		h.record(h.sent, name, sent)
	}
	if h.api.publish(node, "jobs", name) == nil {
		h.record(h.acked, name, time.Now())
	}
	h.pull(node)
}

// record stores a time, and returns the previous one.
func (h *clockHistory) record(in map[string]time.Time, key string, at time.Time) (before time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before, in[key] = in[key], at
	return before
}

func (h *clockHistory) listen(node int, after string, subscribed time.Time) {
	page, err := h.api.poll(node, subKey, "jobs", after)
	if err != nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.cursors[page.Cursor]; !known && after == "latest" {
		h.cursors[page.Cursor] = subscribed
	}
	for _, e := range page.Events {
		if acked, ok := h.acked[e.Data]; ok && acked.Before(subscribed.Add(-clockError)) {
			h.wrong(fmt.Errorf("a subscriber without hist got %s, which is %v older than its subscription", e.Data, subscribed.Sub(acked)))
		}
	}
}

func (h *clockHistory) pull(node int) {
	sent := time.Now()
	page, _ := h.api.pull(node, "jobs")
	for _, e := range page.Events {
		if before := h.record(h.leased, e.Data, sent); time.Since(before) < clockAge-clockError {
			h.wrong(fmt.Errorf("the lease of %s ended early, after %v", e.Data, time.Since(before)))
		}
	}
}

// check asks every node of a whole cluster while no other client runs.
func (h *clockHistory) check() {
	time.Sleep(2 * time.Second) // retention has run
	for _, node := range h.up() {
		page, err := h.api.poll(node, witness.AdminKey, "timed", "earliest")
		h.wrong(err)
		for name, sent := range h.sent {
			kept := slices.ContainsFunc(page.Events, func(e clockEvent) bool { return e.Data == name })
			if age := time.Since(sent); !kept && age < clockAge-clockError {
				h.wrong(fmt.Errorf("%s expired early on %s, within %v", name, h.name(node), age))
			} else if kept && age > clockAge+10*time.Second {
				h.wrong(fmt.Errorf("%s has not expired on %s after %v", name, h.name(node), age))
			}
		}
		h.pull(node)
	}
	for name, leased := range h.leased {
		if age := time.Since(leased); age > clockAge+10*time.Second {
			h.wrong(fmt.Errorf("the lease of %s has not ended after %v", name, age))
		}
	}
	for cursor, subscribed := range h.cursors {
		h.listen(h.up()[0], cursor, subscribed)
	}
	clear(h.cursors)
}
