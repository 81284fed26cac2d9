package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/raftstore"
)

// stuckMachine is a state machine that does not come back from Apply.
type stuckMachine struct{ applying, free chan struct{} }

func (m stuckMachine) Apply(entries []raftstore.Entry) []any {
	m.applying <- struct{}{}
	<-m.free
	return make([]any, len(entries))
}
func (stuckMachine) Snapshot() (raftstore.Snapshot, error) { return nil, errors.New("none") }
func (stuckMachine) Restore(io.Reader, string) error       { return nil }

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// leadAlone returns a group whose only voter is a node, once that leads. The caller closes the store.
func leadAlone(t *testing.T, id string, m stuckMachine) (*raftstore.Store, *raftstore.Group) {
	refused := func(context.Context, string) (net.Conn, error) { return nil, errors.New("there is no other node") }
	store, err := raftstore.Open(raftstore.Options{Dir: t.TempDir(), NodeID: id, Listener: listen(t), Dial: refused})
	if err != nil {
		t.Fatal(err)
	}
	group, err := store.OpenGroup(1, m, []string{id})
	if err != nil {
		t.Fatal(err)
	}
	for !group.IsLeader() {
		<-group.Changes()
	}
	return store, group
}

// What a group that closes has taken may be stored: other nodes would store it a second time if they were told that it
// surely is not.
func TestAnEntryUnderWayWhenItsGroupClosesMayBeStored(t *testing.T) {
	m := stuckMachine{make(chan struct{}), make(chan struct{})}
	store, group := leadAlone(t, "a", m)
	proposed := make(chan error, 1)
	go func() {
		_, err := propose(t.Context(), group, []byte("x"))
		proposed <- err
	}()
	<-m.applying
	closed := make(chan error, 1)
	go func() { closed <- store.Close() }()
	err := <-proposed
	if !errors.Is(err, broker.ErrOutcomeUnknown) || errors.Is(err, broker.ErrNotLeader) {
		t.Errorf("got %v, want only that the outcome is unknown", err)
	}
	close(m.free)
	if err := <-closed; err != nil {
		t.Error(err)
	}
	if _, err := propose(t.Context(), group, []byte("x")); !errors.Is(err, broker.ErrNotLeader) || errors.Is(err, broker.ErrOutcomeUnknown) {
		t.Errorf("after that: got %v, want only that it surely is not stored", err)
	}
}

func TestAPanicInApplyNamesThePartitionAndTheEntry(t *testing.T) {
	apply := func(_ uint64, entry []byte) any { return entry[0] }
	sound := raftstore.Entry{Index: 41, Data: []byte{7}}
	if got := applyAll(datadir.GroupOf(2), apply, []raftstore.Entry{sound}); got[0] != byte(7) {
		t.Errorf("got %v for a sound entry, want 7", got)
	}
	defer func() {
		got := fmt.Sprint(recover())
		for _, want := range []string{"entry 42 of partition 2", "index out of range", "do not force a recovery"} {
			if !strings.Contains(got, want) {
				t.Errorf("got the panic %q, want %q in it", got, want)
			}
		}
	}()
	applyAll(datadir.GroupOf(2), apply, []raftstore.Entry{sound, {Index: 42}, {Index: 43}})
}
