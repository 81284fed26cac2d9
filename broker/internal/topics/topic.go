package topics

import (
	"math"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Topic is a partition's data about one topic. There may be a million of them, so fields that few topics need are in
// Past.
//
// The offsets of an epoch have no holes, so the retained events are First to Last.
type Topic struct {
	Name         string
	Slot         uint32          // its place in the table; other replicas have another one
	chain        uint32          // slot + 1 of the next topic whose name has the same hash; 0: none
	Epoch        uint64          // position of the event that began the epoch; 0: there has been none
	First        uint64          // offset of the oldest retained event; Last+1 if none is retained
	Last         uint64          // offset of the last event
	Bytes        uint64          // of the retained records
	LastPosition uint64          // position of the last event
	RemovedUpTo  uint64          // position of the last event that retention has removed; 0: none
	RemovedAt    Removal         // when that was
	Limits       *catalog.Limits // see [catalog.Limits]
	Past         *Past           // nil: the topic was never deleted nor forgotten
	UnusedSince  int32           // minutes since 1970, when housekeeping first found the topic without events; 0: not yet
	quiet        uint32          // at least so many positions before LastPosition have no record of the topic
}

// Past is the history of a topic that was ended, deleted, forgotten or restored.
type Past struct {
	Deleted uint64     // position of the deletion; 0: the topic exists
	Restore uint64     // number of the restore that began the topic, until somebody publishes to it; 0: none
	Source  uint64     // the topic's epoch in that backup
	Epochs  []oldEpoch // deleted epochs, for readers that have not seen all of them; oldest first
	Ended   bool       // the last event ended the topic, which accepts no more
}

// oldEpoch is a deleted epoch.
type oldEpoch struct {
	Epoch, Last, LastPosition uint64
	Ended                     uint64 // see [oldEpoch.End]
	Reason                    protocol.GapReason
	Unindexed                 bool // indexes do not list its records under the topic, since the topic was forgotten in between
}

// endedByTime marks an [oldEpoch.Ended] that is a [Removal].
const endedByTime = 1 << 63

// End returns the position at which the epoch ended, and the stamp of its last removal if that has no position.
func (o oldEpoch) End() (position uint64, at Removal) {
	if o.Ended >= endedByTime {
		return o.LastPosition, Removal(o.Ended - endedByTime)
	}
	return o.Ended, 0
}

const (
	MaxTombstones  = 10_000 // deleted topics, and tombstones, of a partition
	MaxOldEpochs   = 64     // deleted epochs that a topic remembers
	maxReasonBytes = 255
)

func (t *Topic) Exists() bool { return t.Epoch != 0 && t.Deleted() == 0 }

// Ended reports whether the topic accepts no more events.
func (t *Topic) Ended() bool { return t.Past != nil && t.Past.Ended }

// Deleted returns the position of the topic's deletion, 0 if it exists.
func (t *Topic) Deleted() uint64 {
	if t.Past == nil {
		return 0
	}
	return t.Past.Deleted
}

// DeletedEpochs lists the deleted epochs that are remembered.
func (t *Topic) DeletedEpochs() []oldEpoch {
	if t.Past == nil {
		return nil
	}
	return t.Past.Epochs
}

// EnsurePast returns the topic's past, and makes it if need be.
func (t *Topic) EnsurePast() *Past {
	if t.Past == nil {
		t.Past = &Past{}
	}
	return t.Past
}

// EndedEpochs returns a new list of the epochs to remember after the present one has ended at a position.
func (t *Topic) EndedEpochs(at uint64, reason protocol.GapReason) []oldEpoch {
	epochs := append(slices.Clone(t.DeletedEpochs()), oldEpoch{Epoch: t.Epoch, Last: t.Last, LastPosition: t.LastPosition, Ended: at, Reason: reason})
	return epochs[max(0, len(epochs)-MaxOldEpochs):]
}

// EmptiedAt returns the end for [Topic.EndedEpochs] of an epoch that ends at a position. If retention had removed all its
// events before, that is the stamp of the last removal: subscribers that started since have missed nothing.
func (t *Topic) EmptiedAt(position uint64) uint64 {
	switch {
	case t.Events() > 0 || t.RemovedAt == 0:
		return position
	case t.RemovedAt > 0:
		return endedByTime | uint64(t.RemovedAt)
	}
	return uint64(-t.RemovedAt)
}

// Stamp returns the latest stamp that is not a position, of the topic's last removal or its last deleted epoch.
func (t *Topic) Stamp() Removal {
	at := max(0, t.RemovedAt)
	if epochs := t.DeletedEpochs(); len(epochs) > 0 {
		_, ended := epochs[len(epochs)-1].End()
		at = max(at, ended)
	}
	return at
}

// LostUpTo returns the position of the topic's last event, of any epoch, that can't be read any more.
func (t *Topic) LostUpTo() uint64 {
	upTo := t.RemovedUpTo
	if t.Past != nil {
		upTo = max(upTo, t.Past.Deleted)
		if n := len(t.Past.Epochs); n > 0 {
			upTo = max(upTo, t.Past.Epochs[n-1].LastPosition)
		}
	}
	return upTo
}

// Events returns how many events are retained.
func (t *Topic) Events() uint64 { return t.Last + 1 - t.First }

// RetainedAfter returns the position after which the retained events of an existing topic begin.
func (t *Topic) RetainedAfter() uint64 { return max(t.RemovedUpTo, t.Epoch-1) }

// SkipQuiet advances a position over a range in which the topic is known to have no readable record.
func (t *Topic) SkipQuiet(after uint64) uint64 {
	if after = max(after, t.RetainedAfter()); t.Events() <= 1 || after+uint64(t.quiet)+1 >= t.LastPosition {
		return max(after, t.LastPosition-1)
	}
	return after
}

// FirstPosition returns the position of the first event of the oldest epoch that is remembered, 0 if there is none.
func (t *Topic) FirstPosition() uint64 {
	if epochs := t.DeletedEpochs(); len(epochs) > 0 {
		return epochs[0].Epoch
	}
	return t.Epoch
}

// Retains reports whether the topic still has its record at a position.
func (t *Topic) Retains(position uint64) bool {
	return t.Exists() && position > t.RemovedUpTo && position >= t.Epoch && t.First <= t.Last
}

// Indexed names the topic to the index of a segment.
func (t *Topic) Indexed() *segment.Topic { return &segment.Topic{Name: t.Name, Slot: t.Slot} }

// Flags of a topic in a snapshot.
const (
	flagPast  = 1 << iota
	flagEnded // from state version 4
)

// AppendTo writes the topic for a snapshot.
func (t *Topic) AppendTo(b []byte) []byte {
	b = wire.AppendBytes(b, t.Name)
	b = wire.AppendUvarints(b, t.Epoch, t.First, t.Last, t.Bytes, t.LastPosition, t.RemovedUpTo, uint64(t.RemovedAt))
	if t.Past == nil {
		return append(b, 0)
	}
	return appendPast(append(b, flagPast|flagEnded*wire.Bit(t.Past.Ended)), t.Past)
}

func appendPast(b []byte, p *Past) []byte {
	b = wire.AppendUvarints(b, p.Deleted, p.Restore, p.Source, uint64(len(p.Epochs)))
	for _, o := range p.Epochs {
		b = wire.AppendUvarints(b, o.Epoch, o.Last, o.LastPosition, o.Ended)
		b = append(wire.AppendBytes(b, o.Reason), wire.Bit(o.Unindexed))
	}
	return b
}

func readPast(r *wire.BinaryReader) *Past {
	p := &Past{Deleted: r.Uvarint(), Restore: r.Uvarint(), Source: r.Uvarint()}
	for range r.Count(MaxOldEpochs+1, 6) {
		p.Epochs = append(p.Epochs, oldEpoch{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), protocol.GapReason(r.Text(maxReasonBytes)), r.Byte() == 1})
	}
	return p
}

// Read adds a topic that [Topic.AppendTo] has written.
func (tt *Table) Read(r *wire.BinaryReader) *Topic {
	t := tt.Add(r.Text(protocol.MaxTopicBytes))
	tt.readFields(r, t)
	return t
}

// ReadAll fills an empty table with count topics that [Topic.AppendTo] has written, and packs them as it goes. A topic is
// valid only during its visit. minute is as for [Table.Pack].
func (tt *Table) ReadAll(r *wire.BinaryReader, count int, minute int32, visit func(*Topic)) {
	tt.byHash.reserve(count)
	for ; count > 0 && r.Err() == nil; count-- {
		name := r.Text(protocol.MaxTopicBytes)
		t := tt.get(tt.SlotOf(name), true)
		if t == nil {
			t = tt.link(name)
		}
		tt.readFields(r, t)
		visit(t)
		if nextChunk(t.Slot) == t.Slot+1 && (tt.packing == PackIdle || tt.packing == PackAlways) {
			tt.pack(t.Slot+1-ChunkSlots, math.MaxUint64, minute)
		}
	}
	tt.sortOrder()
}

// readFields reads what follows a topic's name.
func (tt *Table) readFields(r *wire.BinaryReader, t *Topic) {
	t.Epoch, t.First, t.Last, t.Bytes = r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()
	t.LastPosition, t.RemovedUpTo, t.RemovedAt = r.Uvarint(), r.Uvarint(), Removal(r.Uvarint())
	if flags := r.Byte(); flags&flagPast != 0 {
		t.Past = readPast(r)
		t.Past.Ended = flags&flagEnded != 0
		t.restoreDeletedEpoch()
	}
	tt.NoteLost(t, t.LostUpTo())
	tt.end = max(tt.end, t.LastPosition)
}

// restoreDeletedEpoch completes a deleted topic that an old state has without epochs. The deletion bounds the position of
// its last event.
func (t *Topic) restoreDeletedEpoch() {
	if deleted := t.Past.Deleted; deleted != 0 && t.Epoch != 0 && len(t.Past.Epochs) == 0 {
		t.Past.Epochs = []oldEpoch{{Epoch: t.Epoch, Last: t.Last, LastPosition: deleted - 1, Ended: deleted, Reason: protocol.GapDeleted}}
	}
}
