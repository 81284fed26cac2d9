package dedupe

import (
	"encoding/binary"
	"time"

	"github.com/google/uuid"

	"github.com/pushd/pushd/protocol/wire"
)

// Generated ids need not be remembered, since an id says which event it belongs to. It is a UUIDv7 (RFC 9562). Its 74
// bits besides the time are the last 20 bits of the event's position, and 54 bits of a hash of the topic, the time and
// the whole position. The hash is keyed with a secret of the cluster. So no two clusters generate the same id, and
// clients can't predict ids. The hash is SipHash: xxhash would give the key away, since two ids are enough to compute
// it.

const (
	numberBits = 20 // enough for maxIDs positions
	hashBits   = 54
)

// GeneratedID returns the id of an event whose publisher has given it none. at is the event's time in nanoseconds since 1970.
func GeneratedID(key uint64, topic string, position uint64, at int64) string {
	return generateID(key, topic, position, at/int64(time.Millisecond)).String()
}

func generateID(key uint64, topic string, position uint64, ms int64) (id uuid.UUID) {
	var room [280]byte
	b := binary.LittleEndian.AppendUint64(room[:0], position)
	b = binary.LittleEndian.AppendUint64(b, uint64(ms))
	hash := wire.SipHash(key, append(b, topic...)) >> (64 - hashBits)

	const version, variant = 7, 2
	number := position & (1<<numberBits - 1)
	binary.BigEndian.PutUint64(id[:], uint64(ms)<<16|version<<12|number>>8)
	binary.BigEndian.PutUint64(id[8:], variant<<62|number&0xff<<hashBits|hash)
	return id
}

// FindGenerated returns the position of the event that an id was generated for. end is the position of the partition's last
// event, and now the time of its log. ok is false if the id was not generated in this cluster, or is older than [IDs]
// remembers.
func FindGenerated(key uint64, topic, id string, end uint64, now int64) (position uint64, ok bool) {
	raw, err := uuid.Parse(id)
	if err != nil || raw.Version() != 7 {
		return 0, false
	}
	first, second := binary.BigEndian.Uint64(raw[:]), binary.BigEndian.Uint64(raw[8:])
	number := first&0xfff<<8 | second>>hashBits&0xff
	age := (end - number) & (1<<numberBits - 1) // in events
	if age >= end {
		return 0, false
	}
	ms := int64(first >> 16)
	if age >= minIDs && ms < (now-int64(Window))/int64(time.Millisecond) {
		return 0, false
	}
	return end - age, raw == generateID(key, topic, end-age, ms) && raw.String() == id // a UUID can be written in other ways, too
}
