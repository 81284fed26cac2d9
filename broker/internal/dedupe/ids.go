package dedupe

import (
	"encoding/binary"
	"io"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/pushd/pushd/protocol/wire"
)

// IDs remembers the event ids that publishers have chosen: those of the last ten minutes of log time, and at least the
// last 100,000 of the partition. What is forgotten depends on log entries alone, so that all replicas agree.
type IDs struct {
	ring  ring
	byKey index
	added uint64 // calls of Add
}

// Key is a 128-bit hash of a topic and an id: two 64-bit hashes, the second of which includes the first. Two ids do not
// get the same key by chance.
type Key [2]uint64

type SeenID struct {
	Key                     Key
	Offset, Epoch, Position uint64
	Time                    int64
	Publish                 uint64 // number of the publish that stored the event: see [command.Proposal]; 0: unknown, since snapshots do not have it
}

const (
	Window = 10 * time.Minute
	minIDs = 100_000   // ids that are remembered, however old
	maxIDs = 1_000_000 // ids that are remembered, however young
)

func NewIDs() *IDs { return &IDs{} }

func EventKey(topic, id string) Key {
	var room [520]byte
	b := append(room[:0], topic...)
	b = append(append(b, 0), id...)
	a := xxhash.Sum64(b)
	b = binary.LittleEndian.AppendUint64(b, a)
	return Key{a, xxhash.Sum64(b)}
}

func (d *IDs) Find(key Key) (SeenID, bool) {
	i := d.byKey.find(&d.ring, key)
	if i < 0 {
		return SeenID{}, false
	}
	return d.ring.at(i), true
}

// Add remembers an id, and forgets the oldest ones that need not be kept.
func (d *IDs) Add(s SeenID) {
	r := &d.ring
	r.push(s)
	d.added++
	if d.byKey.fits(r.end) {
		d.byKey.put(r, r.end-1)
	} else {
		d.compact()
	}
	for r.len() > minIDs && (r.len() > maxIDs || r.at(r.head).Time < s.Time-int64(Window)) {
		r.pop()
	}
	if r.head > r.end/2 && r.head > blockIDs {
		d.compact()
	}
}

// compact rebuilds the index without the forgotten ids, and with room for new ones.
func (d *IDs) compact() {
	d.ring = d.ring.from(d.ring.head)
	d.byKey = newIndex(&d.ring, d.ring.end)
}

// Size returns about how many bytes Append writes.
func (d *IDs) Size() int { return 16 + 48*d.ring.len() }

// Append writes the ids that are remembered.
func (d *IDs) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(d.ring.len()))
	for s := range d.ring.all() {
		b = s.append(b)
	}
	return b
}

// WriteTo writes what [IDs.Append] would, a block at a time.
func (d *IDs) WriteTo(w io.Writer) (written int64, err error) {
	b := binary.AppendUvarint(nil, uint64(d.ring.len()))
	for s := range d.ring.all() {
		if b = s.append(b); len(b) >= 48*blockIDs {
			n, err := w.Write(b)
			if written, b = written+int64(n), b[:0]; err != nil {
				return written, err
			}
		}
	}
	n, err := w.Write(b)
	return written + int64(n), err
}

func (s *SeenID) append(b []byte) []byte {
	for _, v := range [...]uint64{s.Key[0], s.Key[1], s.Offset, s.Epoch, s.Position, uint64(s.Time)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

// Read adds the ids that Append has written.
func (d *IDs) Read(r *wire.BinaryReader) {
	n := r.Count(1<<26, 48)
	if d.ring.end == 0 {
		d.byKey = newIndex(&d.ring, n)
	}
	for range n {
		d.Add(SeenID{
			Key: Key{r.Fixed64(), r.Fixed64()}, Offset: r.Fixed64(), Epoch: r.Fixed64(), Position: r.Fixed64(), Time: int64(r.Fixed64()),
		})
	}
}
