package admission

import (
	"container/list"
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// The reasons why work gets no turn.
var (
	ErrFull    = errors.New("too many clients wait to be admitted")
	ErrTimeout = errors.New("the client was not admitted in time")
	ErrLeft    = errors.New("the client left before it was admitted")
)

// Gate runs work on all processors but one, or for half of the time on a single one. The newest work goes first: under
// overload the oldest is about to be abandoned, and in order of arrival every client would time out.
type Gate struct {
	waiting        Pool
	single         bool // there is one processor
	turns          int  // that run at a time
	timeouts, left atomic.Uint64

	mu             sync.Mutex    // guards what follows
	free           int           // turns; 0 while anything waits
	fresh, started list.List     // of *waiter, the oldest first
	streak         int           // consecutive turns of started work
	busy           time.Duration // in turns, since the last yield
	yield          bool          // the next turn begins by yielding its processor
}

// Work describes what a turn is for.
type Work struct {
	// Started work continues for a client that the node has accepted, and goes before new handshakes.
	Started bool
	// Bytes is the input that is held while the work waits.
	Bytes int
	// Left reports whether the client has gone. It is called when the turn has come, and may be nil.
	Left func(waited time.Duration) bool
}

type waiter struct {
	queue  *list.List
	at     *list.Element // nil once it has a result
	result chan error    // capacity 1; nil is a turn
}

// NewGate returns a gate for a number of processors. limit returns the bytes that waiting work may hold.
func NewGate(processors int, limit func() int) *Gate {
	turns := max(1, processors-1)
	return &Gate{waiting: Pool{Limit: limit}, single: processors == 1, turns: turns, free: turns}
}

// Enter waits for a turn, which the caller ends by calling leave once.
func (g *Gate) Enter(ctx context.Context, w Work) (leave func(), err error) {
	arrived := time.Now()
	if queued := g.enqueue(w.Started); queued != nil {
		if err := g.await(ctx, queued, w.Bytes); err != nil {
			return nil, err
		}
	}
	if g.takeYield() {
		runtime.Gosched() // a chain of turns would otherwise run ahead of every other goroutine
	}
	began := time.Now()
	if ctx.Err() != nil || w.Left != nil && w.Left(began.Sub(arrived)) {
		g.left.Add(1)
		g.pass()
		return nil, ErrLeft
	}
	return func() { g.leave(time.Since(began)) }, nil
}

// Crowded reports whether enough new work waits to keep all turns busy for a while.
func (g *Gate) Crowded() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fresh.Len() > crowdPerTurn*g.turns
}

// Stats returns how much work waits, and how much was refused, by reason.
func (g *Gate) Stats() (waiting int, refused map[string]uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fresh.Len() + g.started.Len(), map[string]uint64{"full": g.waiting.Dropped.Load(), "timeout": g.timeouts.Load(), "left": g.left.Load()}
}

// enqueue returns nil if it has taken a free turn.
func (g *Gate) enqueue(started bool) *waiter {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.free > 0 {
		g.free--
		return nil
	}
	w := &waiter{queue: &g.fresh, result: make(chan error, 1)}
	if started {
		w.queue = &g.started
	}
	w.at = w.queue.PushBack(w)
	return w
}

func (g *Gate) await(ctx context.Context, w *waiter, bytes int) error {
	hold := g.waiting.Hold(func() { g.refuse(w, ErrFull) })
	defer hold.Release()
	hold.Resize(WaiterBytes + bytes)
	timeout := time.NewTimer(MaxWait)
	defer timeout.Stop()
	select {
	case err := <-w.result:
		return err
	case <-timeout.C:
		if g.refuse(w, ErrTimeout) {
			g.timeouts.Add(1)
		}
	case <-ctx.Done():
		if g.refuse(w, ErrLeft) {
			g.left.Add(1)
		}
	}
	return <-w.result // a turn, if that came first
}

// refuse returns false if the waiter has a result already.
func (g *Gate) refuse(w *waiter, reason error) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return w.settle(reason)
}

func (w *waiter) settle(result error) bool {
	if w.at == nil {
		return false
	}
	w.queue.Remove(w.at)
	w.at = nil
	w.result <- result
	return true
}

func (g *Gate) takeYield() (yield bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	yield, g.yield = g.yield, false
	return yield
}

func (g *Gate) leave(took time.Duration) {
	if rest := g.account(took); rest > 0 {
		time.AfterFunc(rest, g.pass)
	} else {
		g.pass()
	}
}

// account returns how long the turn stays unused. Yielding is not enough on a single processor, because the runtime
// polls the network promptly only when it has nothing to run.
func (g *Gate) account(took time.Duration) (rest time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.busy += took; g.busy < slice {
		return 0
	}
	if g.single && g.fresh.Len()+g.started.Len() > 0 {
		rest = min(g.busy, maxRest)
	}
	g.busy, g.yield = 0, true
	return rest
}

// pass gives a turn to the next waiter. New work gets a share, so that a flood of forged tokens cannot stop handshakes.
func (g *Gate) pass() {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := g.started.Back()
	if g.streak++; next == nil || g.fresh.Len() > 0 && g.streak > maxStreak {
		next, g.streak = g.fresh.Back(), 0
	}
	if next == nil {
		g.free++
	} else {
		next.Value.(*waiter).settle(nil)
	}
}
