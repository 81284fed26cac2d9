package admission

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// queue is a gate whose turns are all taken, and the outcomes of the work that waits.
type queue struct {
	*Gate
	t    *testing.T
	open func() // ends one of the turns

	mu       sync.Mutex
	outcomes []string
}

func withQueue(t *testing.T, processors, room int, test func(*queue)) {
	synctest.Test(t, func(t *testing.T) {
		q := &queue{Gate: NewGate(processors, func() int { return room * WaiterBytes }), t: t}
		for range max(1, processors-1) {
			var err error
			if q.open, err = q.Enter(t.Context(), Work{}); err != nil {
				t.Fatal(err)
			}
		}
		test(q)
	})
}

func (q *queue) add(ctx context.Context, name string, w Work) {
	go func() {
		leave, err := q.Enter(ctx, w)
		if err != nil {
			name += ": " + err.Error()
		} else {
			defer leave()
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.outcomes = append(q.outcomes, name)
	}()
	synctest.Wait()
}

func (q *queue) want(outcomes ...string) {
	q.t.Helper()
	synctest.Wait()
	q.mu.Lock()
	defer q.mu.Unlock()
	if got, want := strings.Join(q.outcomes, ", "), strings.Join(outcomes, ", "); got != want {
		q.t.Errorf("got the outcomes %q, want %q", got, want)
	}
	q.outcomes = nil
}

func TestAGateLeavesOneProcessorFreeAndServesTheNewestFirst(t *testing.T) {
	withQueue(t, 4, 10, func(q *queue) {
		q.add(q.t.Context(), "old", Work{})
		q.add(q.t.Context(), "started", Work{Started: true})
		q.add(q.t.Context(), "new", Work{})
		q.want()
		q.open()
		q.want("started", "new", "old")
	})
}

func TestStartedWorkCannotStarveNewWork(t *testing.T) {
	withQueue(t, 2, 100, func(q *queue) {
		q.add(q.t.Context(), "new", Work{})
		for range 10 {
			q.add(q.t.Context(), "s", Work{Started: true})
		}
		q.open()
		q.want(strings.Fields("s s s s s s s s new s s")...)
	})
}

func TestRefusedWorkIsCountedAndCostsNoTurn(t *testing.T) {
	withQueue(t, 2, 2, func(q *queue) {
		ctx, cancel := context.WithCancel(q.t.Context())
		q.add(q.t.Context(), "a", Work{})
		q.add(q.t.Context(), "b", Work{})
		q.add(ctx, "c", Work{})
		q.want(fmt.Sprint("a: ", ErrFull))
		cancel()
		q.want(fmt.Sprint("c: ", ErrLeft))
		time.Sleep(MaxWait)
		q.want(fmt.Sprint("b: ", ErrTimeout))
		q.add(q.t.Context(), "d", Work{Left: func(time.Duration) bool { return true }})
		q.open()
		q.want(fmt.Sprint("d: ", ErrLeft))
		q.add(q.t.Context(), "e", Work{})
		q.want("e")
		if waiting, refused := q.Stats(); waiting != 0 || !maps.Equal(refused, map[string]uint64{"full": 1, "left": 2, "timeout": 1}) {
			q.t.Errorf("got %d waiting and %v refused, want none, and 1 full, 2 left and 1 timeout", waiting, refused)
		}
	})
}

func TestASingleProcessorRestsAsLongAsItWorked(t *testing.T) {
	withQueue(t, 1, 10, func(q *queue) {
		q.add(q.t.Context(), "next", Work{})
		time.Sleep(3 * time.Millisecond)
		q.open()
		time.Sleep(3*time.Millisecond - 1)
		q.want()
		time.Sleep(time.Nanosecond)
		q.want("next")
	})
}

func TestAGateIsCrowdedOnlyWhileMuchNewWorkWaits(t *testing.T) {
	withQueue(t, 2, 100, func(q *queue) {
		for range crowdPerTurn {
			q.add(q.t.Context(), "", Work{})
		}
		before := q.Crowded()
		q.add(q.t.Context(), "", Work{})
		during := q.Crowded()
		q.open()
		if synctest.Wait(); before || !during || q.Crowded() {
			q.t.Errorf("got crowded %v, %v and %v, want it only beyond %d waiters", before, during, q.Crowded(), crowdPerTurn)
		}
	})
}
