package lanes

import (
	"bytes"
	"container/list"
	"encoding/binary"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// Replicas must agree on what they forget, so these never change.
const (
	window   = 10 * time.Minute // of log time, for which an idle lane is remembered
	minLanes = 256              // that are remembered however old, in case the log's time jumps
	maxLanes = 16 << 10         // that are remembered however young

	maxResultBytes = 16 << 20
)

// Table is a replica's record of each lane's last batch.
type Table struct {
	byLane map[uint64]*list.Element
	byAge  list.List // of *record, oldest first
}

type record struct {
	lane, number uint64
	time         int64
	results      []byte
}

// NewTable returns an empty table.
func NewTable() *Table { return &Table{byLane: map[uint64]*list.Element{}} }

// Find reports whether a batch, or a later one of its lane, was applied. results are nil in the second case.
func (t *Table) Find(b *Batch) (results []byte, applied bool) {
	e := t.byLane[b.Lane]
	if e == nil {
		return nil, false
	}
	last := e.Value.(*record)
	if b.Number == last.number {
		return last.results, true
	}
	return nil, b.Number < last.number
}

// Record keeps the encoded results of a batch, which was applied at the log's time now.
func (t *Table) Record(b *Batch, now int64, results []byte) {
	t.put(record{b.Lane, b.Number, now, results})
	for len(t.byLane) > minLanes {
		oldest := t.byAge.Front().Value.(*record)
		if len(t.byLane) <= maxLanes && oldest.time >= now-int64(window) {
			return
		}
		t.byAge.Remove(t.byAge.Front())
		delete(t.byLane, oldest.lane)
	}
}

func (t *Table) put(r record) {
	e := t.byLane[r.lane]
	if e == nil {
		e = t.byAge.PushBack(new(record))
		t.byLane[r.lane] = e
	}
	*e.Value.(*record) = r
	t.byAge.MoveToBack(e)
}

// Append encodes the table for a snapshot.
func (t *Table) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.byLane)))
	for e := t.byAge.Front(); e != nil; e = e.Next() {
		r := e.Value.(*record)
		dst = wire.AppendBytes(wire.AppendUvarints(dst, r.lane, r.number, uint64(r.time)), r.results)
	}
	return dst
}

// Read adds what [Table.Append] has written. The caller checks r.Err.
func (t *Table) Read(r *wire.BinaryReader) {
	for range r.Count(maxLanes, 4) {
		t.put(record{r.Uvarint(), r.Uvarint(), int64(r.Uvarint()), bytes.Clone(r.Bytes(maxResultBytes))})
	}
}
