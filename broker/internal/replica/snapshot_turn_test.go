package replica

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
)

// gatedState is a snapshot's state that cannot be read until open is closed.
type gatedState struct {
	*bytes.Reader
	open   chan struct{}
	wanted chan struct{} // has a value once a read has begun
}

func (s gatedState) ReadAt(b []byte, at int64) (int, error) {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	<-s.open
	return s.Reader.ReadAt(b, at)
}

// beginRestore has a replica with so many topics restore its own snapshot, and returns once that is blocked.
func beginRestore(t *testing.T, budget *Budget, topics int, open chan struct{}) (f *fixture, reads func() bool) {
	f = newFixture(t)
	f.p.budget = budget
	f.store(topics, topics, "t.%0200d")
	state := gatedState{bytes.NewReader(snapOf(t, f.p).Bytes()), open, make(chan struct{}, 1)}
	go func() {
		err := f.p.Restore(io.NewSectionReader(state, 0, state.Size()), "")
		if err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
	return f, func() bool { return len(state.wanted) > 0 }
}

func TestANodeHoldsASecondCopyOfOnlyOneLargeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 2 * smallStateBytes / 200
		budget, open := NewBudget(), make(chan struct{})
		_, first := beginRestore(t, budget, many, open)
		f, second := beginRestore(t, budget, many, open)
		_, small := beginRestore(t, budget, 10, open)
		if !first() || second() || !small() {
			t.Errorf("got restores of the first (%t), the second (%t) and a small state (%t), want only the second to wait", first(), second(), small())
		}
		close(open)
		synctest.Wait()
		if !second() || f.p.TopicCount() != many {
			t.Errorf("after the first: got a restore (%t) of %d topics, want one of %d", second(), f.p.TopicCount(), many)
		}
	})
}
