package topics

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Tombstones are the topics that were forgotten last. Indexes no longer list their records.
type Tombstones struct {
	ByName map[string]*Topic
	order  []*Topic // oldest first; a topic that has come back is here, but not in byName
	losses lossRange

	Dropped Forgotten // the topics that Add has evicted
}

func NewTombstones() *Tombstones { return &Tombstones{ByName: map[string]*Topic{}} }

// Add adds a tombstone. If there are too many, it removes the oldest and returns it.
func (ts *Tombstones) Add(t *Topic) (evicted *Topic) {
	ts.ByName[t.Name] = t
	ts.order = append(ts.order, t)
	ts.losses.add(t)
	if len(ts.order) > 2*MaxTombstones { // half of them or more are of topics that have come back
		ts.order = slices.DeleteFunc(ts.order, func(t *Topic) bool { return ts.ByName[t.Name] != t })
	}
	for len(ts.ByName) > MaxTombstones {
		oldest := ts.order[0]
		ts.order = ts.order[1:]
		if ts.ByName[oldest.Name] == oldest {
			delete(ts.ByName, oldest.Name)
			ts.Dropped.Add(oldest.Name)
			return oldest
		}
	}
	return nil
}

// Append writes the tombstones, oldest first.
func (ts *Tombstones) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(ts.ByName)))
	for _, t := range ts.order {
		if ts.ByName[t.Name] == t {
			b = appendPast(wire.AppendBytes(b, t.Name), t.Past)
		}
	}
	return b
}

// Read adds the tombstones that Append has written.
func (ts *Tombstones) Read(r *wire.BinaryReader) {
	for range r.Count(MaxTombstones, 3) {
		name := r.Text(protocol.MaxTopicBytes)
		ts.Add(&Topic{Name: name, Slot: segment.NoSlot, First: 1, Past: readPast(r)})
	}
}

// TombstoneOf returns the tombstone of a topic that is forgotten at a position.
func TombstoneOf(t *Topic, at uint64) *Topic {
	epochs := slices.Clone(t.DeletedEpochs())
	if t.Exists() {
		epochs = t.EndedEpochs(t.EmptiedAt(at), protocol.GapExpired)
	}
	for i := range epochs {
		epochs[i].Unindexed = true
	}
	last := uint64(0)
	if n := len(epochs); n > 0 {
		last = epochs[n-1].LastPosition
	}
	return &Topic{Name: strings.Clone(t.Name), Slot: segment.NoSlot, First: 1, Past: &Past{Deleted: max(last, t.Deleted()), Epochs: epochs}}
}
