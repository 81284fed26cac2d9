package scheduled

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Name identifies a pending event. The zero value precedes all names.
type Name struct{ Topic, Key string }

// Compare orders names by topic and key.
func (n Name) Compare(o Name) int {
	if c := strings.Compare(n.Topic, o.Topic); c != 0 {
		return c
	}
	return strings.Compare(n.Key, o.Key)
}

// Item is a pending event. It does not change once it is in a set. Times are nanoseconds since 1970.
type Item struct {
	Name // shares the memory of record
	Due  int64
	Seq  uint64

	stored int64
	record []byte // the encoded key and event
}

// NewItem copies an event that is stored at the time now.
func NewItem(key string, e protocol.Event, due, now int64) *Item {
	e.Offset, e.Epoch, e.Time = 0, 0, 0
	var room [1024]byte
	item := &Item{Due: due, stored: now}
	item.setRecord(wire.AppendEvent(wire.AppendBytes(room[:0], key), &e))
	return item
}

// setRecord copies the record, so that the item keeps no log entry or snapshot in memory.
func (i *Item) setRecord(record []byte) {
	i.record = bytes.Clone(record)
	r := wire.NewSharedReader(i.record)
	i.Key = r.Text(protocol.MaxLabelBytes)
	i.Topic = r.Text(protocol.MaxTopicBytes) // an event's first field
}

// Event returns the event, which shares the item's memory.
func (i *Item) Event() protocol.Event {
	r := wire.NewSharedReader(i.record)
	r.Bytes(protocol.MaxLabelBytes)
	return r.ReadEvent()
}

// Size returns the bytes that the item counts toward the limit, which is about the memory that it takes.
func (i *Item) Size() int { return len(i.record) + itemOverhead }

func (i *Item) append(dst []byte) []byte {
	return wire.AppendBytes(wire.AppendUvarints(dst, i.Seq, uint64(i.Due), uint64(i.stored)), i.record)
}

// endOfItems stands in place of a sequence number after the last encoded item.
const endOfItems = 0

// readItem returns nil at the end of the items, or if r has failed.
func readItem(r *wire.BinaryReader) *Item {
	seq := r.Uvarint()
	if seq == endOfItems {
		return nil
	}
	item := &Item{Seq: seq, Due: int64(r.Uvarint()), stored: int64(r.Uvarint())}
	if item.setRecord(r.Bytes(maxRecordBytes)); r.Err() != nil {
		return nil
	}
	return item
}

func lessByName(a, b *Item) bool { return a.Compare(b.Name) < 0 }

func lessByDue(a, b *Item) bool {
	return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.Seq, b.Seq)) < 0
}
