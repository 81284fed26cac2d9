package webpush

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/brokertest"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// soleLog is the log of a partition with one replica.
type soleLog struct {
	brokertest.SoleLog
	partition *broker.Partition

	mu    sync.Mutex // guards index
	index uint64
}

func (l *soleLog) Propose(_ context.Context, entry []byte) (any, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	return l.partition.Apply(l.index, entry), nil
}

// soleCatalog is the log of a catalog that never changes.
type soleCatalog struct{ catalog.Log }

func (soleCatalog) Applied() uint64                                            { return 1 }
func (soleCatalog) LeaderIndex(context.Context, catalog.Proof) (uint64, error) { return 1, nil }

// overtakenChange adds the device "slow" to a list of one, while other requests come between its read and its write.
func overtakenChange(t *testing.T, others func(s deviceStore, register func(id string))) (ids []string) {
	machine := catalog.NewStateMachine()
	machine.Apply(1, catalog.CreateCluster{ClusterID: "c", Partitions: 1, Node: catalog.PutNode{ID: "self"}}.Encode())
	view := catalog.NewView(machine, soleCatalog{})
	if err := view.Confirm(t.Context()); err != nil {
		t.Fatal(err)
	}
	b := broker.New(broker.Options{Self: "self", Dir: t.TempDir(), Catalog: view})
	t.Cleanup(b.Close)
	b.OpenPartition(0, &soleLog{partition: b.Partition(0)})
	s := deviceStore{b}
	register := func(id string) {
		if _, _, err := s.register(t.Context(), "ann", device{Device: protocol.Device{ID: id, Created: time.Unix(1, 0).UTC()}}); err != nil {
			t.Fatal(err)
		}
	}
	register("old")
	overtake := sync.OnceFunc(func() { others(s, register) })
	if err := s.change(t.Context(), "ann", func(list []device) []device {
		if overtake(); indexOf(list, "slow") >= 0 {
			return list
		}
		return append(list, device{Device: protocol.Device{ID: "slow"}})
	}); err != nil {
		t.Fatal(err)
	}
	for _, d := range must(s.list(t.Context(), "ann")) {
		ids = append(ids, d.ID)
	}
	return ids
}

func TestAnOvertakenChangeLosesNoRegistration(t *testing.T) {
	got := overtakenChange(t, func(_ deviceStore, register func(string)) { register("quick") })
	if want := []string{"old", "quick", "slow"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAnOvertakenChangeDoesNotRestoreErasedDevices(t *testing.T) {
	got := overtakenChange(t, func(s deviceStore, register func(string)) {
		if err := s.erase(t.Context(), "ann"); err != nil {
			t.Fatal(err)
		}
		register("quick") // at the offset that the change has read
	})
	if slices.Contains(got, "old") || !slices.Contains(got, "slow") {
		t.Errorf("got %v, want slow without old", got)
	}
}
