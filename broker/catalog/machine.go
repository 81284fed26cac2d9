package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// StateMachine applies the entries of the catalog's log. They are rare and small, so entries and snapshots are JSON.
type StateMachine struct {
	mu      sync.Mutex // serialises Apply and Restore
	catalog atomic.Pointer[Catalog]
	changes chan struct{}
	view    *View // may be nil; guarded by mu
	stopped atomic.Pointer[error]
}

// NewStateMachine returns a state machine with an empty catalog.
func NewStateMachine() *StateMachine {
	m := &StateMachine{changes: make(chan struct{}, 1)}
	m.catalog.Store(&Catalog{Nodes: map[string]Node{}})
	return m
}

// Current returns the present catalog, which the caller must not change.
func (m *StateMachine) Current() *Catalog { return m.catalog.Load() }

// Changes returns a channel that gets a signal after each change.
func (m *StateMachine) Changes() <-chan struct{} { return m.changes }

// Err returns an error that wraps [ErrNewer] once the state machine has met data that it cannot read. From then on it
// applies no entries and takes no snapshots, and the node must stop.
func (m *StateMachine) Err() error {
	if err := m.stopped.Load(); err != nil {
		return *err
	}
	return nil
}

// Apply changes the catalog. It returns nil, or an error that says why the change was refused.
func (m *StateMachine) Apply(index uint64, command []byte) any {
	if err := m.Err(); err != nil {
		return err
	}
	var e storedEntry
	if err := decode(command, &e); err != nil {
		return m.stopIfNewer(fmt.Errorf("catalog entry %d: %w", index, err))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	next := m.catalog.Load().clone()
	if err := next.apply(e.entry); err != nil {
		return err
	}
	next.index = index
	m.set(next)
	return nil
}

func (m *StateMachine) stopIfNewer(err error) error {
	if errors.Is(err, ErrNewer) {
		m.stopped.CompareAndSwap(nil, &err)
	}
	return err
}

func (m *StateMachine) set(c *Catalog) {
	c.indexPolicies()
	if m.view != nil {
		m.view.notify(c) // first, so that no listener is behind Current
	}
	m.catalog.Store(c)
	select {
	case m.changes <- struct{}{}:
	default: // one signal is enough
	}
}

// Snapshot is the catalog after one entry.
type Snapshot struct{ catalog *Catalog }

// Snapshot captures the catalog.
func (m *StateMachine) Snapshot() (*Snapshot, error) {
	if err := m.Err(); err != nil {
		return nil, err // the snapshot would replace entries that were not applied
	}
	return &Snapshot{m.catalog.Load()}, nil
}

// Persist writes the catalog.
func (s *Snapshot) Persist(w io.Writer) error {
	return json.NewEncoder(w).Encode(storedCatalog{header{s.catalog.version()}, s.catalog})
}

// Release does nothing: the catalog never changes.
func (s *Snapshot) Release() {}

// Restore replaces the catalog by a snapshot's.
func (m *StateMachine) Restore(state io.Reader, _ string) error {
	c := &Catalog{}
	text, err := io.ReadAll(io.LimitReader(state, maxSnapshotBytes))
	if err == nil {
		err = decode(text, &storedCatalog{Catalog: c})
	}
	if err != nil {
		return m.stopIfNewer(fmt.Errorf("read the catalog's snapshot: %w", err))
	}
	if c.Nodes == nil {
		c.Nodes = map[string]Node{}
	}
	for _, w := range c.Webhooks {
		w.dropStoredAdvice()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(c)
	return nil
}
