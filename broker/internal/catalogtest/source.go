package catalogtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/broker/catalog"
)

// Source is a catalog whose changes reach its view immediately. It is safe for concurrent use.
type Source struct {
	*catalog.View

	mu      sync.Mutex // serializes changes, as a log does
	machine *catalog.StateMachine
	log     instantLog
}

// New returns an empty catalog with a fresh view.
func New() *Source {
	s := &Source{machine: catalog.NewStateMachine()}
	s.View = catalog.NewView(s.machine, &s.log)
	must(s.Confirm(context.Background()))
	return s
}

// Apply applies a command, and returns why it was refused.
func (s *Source) Apply(c catalog.Command) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	refused, _ := s.machine.Apply(s.log.applied.Load()+1, c.Encode()).(error)
	s.log.applied.Add(1)
	return refused
}

// Set replaces the catalog, as a snapshot does.
func (s *Source) Set(c *catalog.Catalog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	snapshot, err := json.Marshal(c)
	must(err)
	must(s.machine.Restore(bytes.NewReader(snapshot), ""))
	s.log.applied.Add(1)
}

// Snapshot captures the catalog.
func (s *Source) Snapshot() (*catalog.Snapshot, error) { return s.machine.Snapshot() }

// instantLog is a log whose leader has nothing that this node lacks.
type instantLog struct{ applied atomic.Uint64 }

func (l *instantLog) Applied() uint64 { return l.applied.Load() }

func (l *instantLog) LeaderIndex(context.Context, catalog.Proof) (uint64, error) {
	return l.Applied(), nil
}

func (*instantLog) Commit(context.Context, []byte) (uint64, error) { return 0, errors.ErrUnsupported }

func must(err error) {
	if err != nil {
		panic(err)
	}
}
