package raftstore

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

// gatedState is an empty state machine and snapshot whose Restore waits until the channel is closed.
type gatedState chan struct{}

func (g gatedState) Apply(entries []Entry) []any     { return make([]any, len(entries)) }
func (g gatedState) Snapshot() (Snapshot, error)     { return g, nil }
func (g gatedState) Restore(io.Reader, string) error { <-g; return nil }
func (gatedState) Persist(io.Writer) error           { return nil }
func (gatedState) Attachments() []Attachment         { return nil }
func (gatedState) Committed()                        {}
func (gatedState) Release()                          {}

func seededStore(t *testing.T, attempt uint64) *Store {
	s, err := OpenOffline(Options{Dir: t.TempDir(), NodeID: "a", SegmentBytes: 256 << 10})
	if err == nil {
		err = s.Seeds().Put(1, attempt, []string{"a"}, gatedState(nil))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestOnlyALaterAttemptReplacesASeed(t *testing.T) {
	s := seededStore(t, 5)
	defer s.Close()
	for _, attempt := range []uint64{4, 5, 6} {
		if err := s.Seeds().Put(1, attempt, []string{"a"}, gatedState(nil)); (err == nil) != (attempt > 5) || s.Seeds().Attempt(1) != max(attempt, 5) {
			t.Errorf("attempt %d after 5: got %v and the seed of %d", attempt, err, s.Seeds().Attempt(1))
		}
	}
}

func TestCloseWaitsForAGroupThatIsOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, gate := seededStore(t, 1), make(gatedState)
		opened, closed := make(chan error, 1), make(chan error, 1)
		go func() {
			_, err := s.OpenGroup(1, gate, nil)
			opened <- err
		}()
		synctest.Wait()
		go func() { closed <- s.Close() }()
		if synctest.Wait(); len(closed) > 0 {
			t.Error("the log was closed while a group was starting")
		}
		close(gate)
		if open, err := <-opened, <-closed; !errors.Is(open, ErrClosed) || err != nil {
			t.Errorf("got %v and %v, want ErrClosed and nil", open, err)
		}
	})
}
