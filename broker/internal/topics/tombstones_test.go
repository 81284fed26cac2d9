package topics

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/pushd/pushd/protocol/wire"
)

func TestAReplicaFromASnapshotForgetsTheSameTombstones(t *testing.T) {
	// A topic that comes back is forgotten again later: that is a new tombstone.
	add := func(ts *Tombstones, name string) {
		delete(ts.ByName, name)
		ts.Add(&Topic{Name: name, Past: &Past{Deleted: 1}})
	}
	long := NewTombstones()
	for i := range MaxTombstones / 2 {
		add(long, fmt.Sprint("old", i))
	}
	for range MaxTombstones {
		add(long, "x")
	}
	restored := NewTombstones()
	restored.Read(wire.NewBinaryReader(long.Append(nil)))
	for _, ts := range []*Tombstones{long, restored} {
		for i := range MaxTombstones {
			add(ts, fmt.Sprint("y", i%(MaxTombstones/4)))
		}
		for i := range MaxTombstones / 2 {
			add(ts, fmt.Sprint("new", i))
		}
	}
	if len(long.ByName) != MaxTombstones || !bytes.Equal(long.Append(nil), restored.Append(nil)) {
		t.Errorf("of %d tombstones, the replica from the snapshot has others", len(long.ByName))
	}
	if long.ByName["old0"] != nil || long.ByName["new0"] == nil {
		t.Error("it is not the oldest that were forgotten")
	}
}
