package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync/atomic"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// ErrDamaged says that stored bytes fail their checksum. They are never served.
var ErrDamaged = errors.New("stored event is damaged")

// RecordHead is the size of the head of a record: its length, and its CRC-32C.
const RecordHead = 4 + 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Record is an event at its place in a partition. It never changes, and all readers share it.
type Record struct {
	protocol.Event
	Position uint64 // the event's number in the partition, from 1 and without holes; 0 for an event that is never stored

	envelope atomic.Pointer[[]byte]
	kind     atomic.Uint32 // wire.Kind + 1; 0: not determined yet
}

// Kind returns the event's kind. It is determined once for all readers, since that takes reading the whole payload.
func (r *Record) Kind() wire.Kind {
	if k := r.kind.Load(); k != 0 {
		return wire.Kind(k - 1)
	}
	k := wire.KindOf(&r.Event)
	r.kind.Store(uint32(k) + 1)
	return k
}

// Envelope returns the event's JSON envelope without cursor and closing brace: see [wire.AppendEnvelope]. It is encoded
// once for all readers. They must not change it.
func (r *Record) Envelope() []byte {
	if b := r.envelope.Load(); b != nil {
		return *b
	}
	b := wire.AppendEnvelope(make([]byte, 0, 192+len(r.Topic)+len(r.Data)), &r.Event)
	r.envelope.Store(&b)
	return b
}

// IsDeletion reports whether the record marks the deletion of its topic.
func (r *Record) IsDeletion() bool { return r.Offset == 0 && r.Position != 0 }

// AppendRecord writes the bytes of one record: position, then the event. An event without an offset marks the deletion of
// its topic.
func AppendRecord(dst []byte, position uint64, e *protocol.Event) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, RecordHead)...)
	dst = binary.AppendUvarint(dst, position)
	dst = wire.AppendEvent(dst, e)
	body := dst[start+RecordHead:]
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(body, castagnoli))
	return dst
}

// DecodeRecord reads the record at the front of b, and returns its length.
func DecodeRecord(b []byte) (*Record, int, error) {
	r := new(Record)
	n, err := r.Decode(b, wire.NewBinaryReader)
	if err != nil {
		return nil, 0, err
	}
	return r, n, nil
}

// Decode reads the record at the front of b through a reader that newReader makes, and returns the record's length.
func (r *Record) Decode(b []byte, newReader func([]byte) *wire.BinaryReader) (int, error) {
	if len(b) < RecordHead {
		return 0, ErrDamaged
	}
	n := int(binary.LittleEndian.Uint32(b))
	if n > len(b)-RecordHead {
		return 0, ErrDamaged
	}
	body := b[RecordHead : RecordHead+n]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(b[4:]) {
		return 0, ErrDamaged
	}
	in := newReader(body)
	r.Position, r.Event = in.Uvarint(), in.ReadEvent()
	if in.Err() != nil || len(in.Rest()) > 0 {
		return 0, ErrDamaged
	}
	return RecordHead + n, nil
}
