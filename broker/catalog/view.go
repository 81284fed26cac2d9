package catalog

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Proof is how the catalog's leader shows that it still leads when it reports its log index.
type Proof uint8

// The proofs of leadership.
const (
	NoProof     Proof = iota // immediate, and renews no lease: not for irreversible decisions
	ByHeartbeat              // waits for the next heartbeats, and writes nothing
	ByCommit                 // fast, but appends to the log
)

// Log is the catalog's replicated log, as one node reaches it.
type Log interface {
	// Applied returns the index of the last entry that this node has applied.
	Applied() uint64
	// LeaderIndex returns an index that covers every change acknowledged before the call.
	LeaderIndex(ctx context.Context, proof Proof) (uint64, error)
	// Commit has the leader apply an entry. It returns an index that covers the entry.
	Commit(ctx context.Context, entry []byte) (uint64, error)
}

// View is a node's copy of the catalog, together with how current it is. The copy can be arbitrarily old: a node may
// be replaying its log, or be cut off from the leader. Call [View.Confirm] before any irreversible decision.
// A View is safe for concurrent use.
type View struct {
	machine   *StateMachine
	log       Log
	listeners []func(*Catalog) // guarded by machine.mu
	caughtUp  atomic.Bool

	mu        sync.Mutex // guards what follows
	awaited   []*awaitedRevision
	confirmed time.Time // when the newest successful confirmation began
}

// NewView returns the view of a state machine that log feeds. A state machine has at most one view.
func NewView(m *StateMachine, log Log) *View {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.view = &View{machine: m, log: log}
	return m.view
}

// Current returns this node's copy, which may be stale. The caller must not modify it.
func (v *View) Current() *Catalog { return v.machine.Current() }

// Version returns this node's copy and a log index up to which it has every change. The index is 0 if the state
// machine has stopped.
func (v *View) Version() (c *Catalog, index uint64) {
	applied := v.log.Applied()
	if c = v.Current(); v.machine.Err() != nil {
		return c, 0
	}
	return c, max(applied, c.index)
}

// Watch calls listener with the current version, and with each later one just before it becomes current. listener
// runs on the log's apply goroutine, and must neither block nor call Watch.
func (v *View) Watch(listener func(*Catalog)) {
	v.machine.mu.Lock()
	defer v.machine.mu.Unlock()
	v.listeners = append(v.listeners, listener)
	listener(v.Current())
}

func (v *View) notify(c *Catalog) {
	v.noteRevisions(c)
	for _, listener := range v.listeners {
		listener(c)
	}
}

// Await waits until this node has applied the log up to index.
func (v *View) Await(ctx context.Context, index uint64) error {
	return v.Until(ctx, func() bool {
		_, have := v.Version()
		return have >= index
	})
}

// Until waits until a condition on the view holds. It polls, because Raft's own entries advance the index without
// reaching the state machine.
func (v *View) Until(ctx context.Context, holds func() bool) error {
	for v.machine.Err() == nil && !holds() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(awaitPause):
		}
	}
	return v.machine.Err()
}

// Newest returns the catalog for display: the leader's version, or this node's copy if the leader does not respond.
func (v *View) Newest(ctx context.Context) *Catalog {
	_ = v.Refresh(ctx)
	return v.Current()
}

// Refresh returns nil once this node has the leader's version. Unlike [View.Confirm], it writes nothing.
func (v *View) Refresh(ctx context.Context) error { return v.reach(ctx, NoProof) }

// Confirm returns nil once this node has every change that was acknowledged before the call. It needs the catalog's
// quorum.
func (v *View) Confirm(ctx context.Context) error { return v.reach(ctx, ByCommit) }

// Renew confirms the view if that is needed to keep it [View.Fresh]. Call it several times per second.
func (v *View) Renew(ctx context.Context) error {
	if v.age() < renewAfter {
		return nil
	}
	return v.reach(ctx, ByHeartbeat)
}

// CaughtUp reports whether this node has reached the leader's version at least once since it started.
func (v *View) CaughtUp() bool { return v.caughtUp.Load() }

// Fresh reports whether this node is known to have every change that is older than [View.Lease].
func (v *View) Fresh() bool { return v.age() < leaseTime && v.machine.Err() == nil }

// Lease returns for how long after a change a view that lacks it can still be fresh.
func (v *View) Lease() time.Duration { return leaseTime }

func (v *View) age() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Since(v.confirmed)
}

func (v *View) reach(ctx context.Context, proof Proof) error {
	began := time.Now()
	index, err := v.log.LeaderIndex(ctx, proof)
	if err == nil {
		err = v.Await(ctx, index)
	}
	if err != nil {
		return err
	}
	v.caughtUp.Store(true)
	v.mu.Lock()
	defer v.mu.Unlock()
	if proof != NoProof && began.After(v.confirmed) {
		v.confirmed = began
	}
	return nil
}
