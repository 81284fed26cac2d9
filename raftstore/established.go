package raftstore

import (
	"context"
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// firstBarrier is the barrier with which a leader establishes itself. Callers share it, because each further one would cost
// the leader a sync of its own.
type firstBarrier struct {
	mu      sync.Mutex // guards pending
	pending *barrierResult
}

type barrierResult struct {
	term uint64
	done chan struct{}
	err  error // valid once done is closed
}

// Established returns nil once this replica leads and has applied all entries that earlier leaders committed. A new
// leader knows which ones these are only after it has committed an entry of its own. If ctx has ended, Established does
// not wait.
func (g *Group) Established(ctx context.Context) error {
	for {
		term := g.Term()
		switch {
		case !g.IsLeader():
			return ErrNotLeader
		case g.established.Load() == term:
			return nil
		}
		if err := g.refuse(ctx); err != nil {
			return err
		}
		barrier := g.establish(term)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-barrier.done:
		}
		if !errors.Is(barrier.err, raft.ErrEnqueueTimeout) {
			return g.plain(barrier.err)
		}
	}
}

// establish proposes the first barrier of a term, unless one is pending. Once it is committed, the leader tells its followers
// what earlier leaders have committed. No state machine applies a barrier, so they would learn that only with the next entry,
// or after CommitTimeout.
func (g *Group) establish(term uint64) *barrierResult {
	b := &g.firstBarrier
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending != nil && b.pending.term == term {
		return b.pending
	}
	result := &barrierResult{term: term, done: make(chan struct{})}
	proposed := g.store.mux.spawn(func() {
		if result.err = g.await(g.transport.ctx, g.raft.Barrier(g.store.opts.HeartbeatTimeout)); result.err == nil {
			g.established.Store(term)
			g.transport.announce(term)
		} else if g.transport.ctx.Err() != nil {
			result.err = ErrClosed
		}
		b.forget(result)
		close(result.done)
	})
	if proposed {
		b.pending = result
	} else {
		result.err = ErrClosed
		close(result.done)
	}
	return result
}

func (b *firstBarrier) forget(result *barrierResult) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending == result {
		b.pending = nil
	}
}
