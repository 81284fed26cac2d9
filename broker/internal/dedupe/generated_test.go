package dedupe

import (
	"encoding/binary"
	"math/bits"
	"testing"
	"time"

	"github.com/google/uuid"
)

func TestAServersIDIsKnownInItsClusterAndTopicUntilItIsOld(t *testing.T) {
	const key, position = 7, 5<<numberBits + 3
	made := time.UnixMilli(1_800_000_000_123)
	id := GeneratedID(key, "orders.eu", position, made.UnixNano())
	if u, err := uuid.Parse(id); err != nil || u.Version() != 7 || u.Variant() != uuid.RFC4122 || time.Unix(u.Time().UnixTime()).Sub(made).Abs() > time.Millisecond {
		t.Errorf("%s is no UUIDv7 of %v: %v", id, made, err)
	}
	for name, c := range map[string]struct {
		key   uint64
		topic string
		end   uint64
		after time.Duration
		known bool
	}{
		"at once":                          {key, "orders.eu", position, 0, true},
		"within ten minutes":               {key, "orders.eu", position + 1<<numberBits - 1, Window, true},
		"later, after few events":          {key, "orders.eu", position + minIDs - 1, time.Hour, true},
		"later, after many events":         {key, "orders.eu", position + minIDs, time.Hour, false},
		"after more events than are known": {key, "orders.eu", position + 1<<numberBits, 0, false},
		"before it was made":               {key, "orders.eu", position - 1, 0, false},
		"in another topic":                 {key, "orders.us", position, 0, false},
		"in another cluster":               {key + 1, "orders.eu", position, 0, false},
	} {
		got, known := FindGenerated(c.key, c.topic, id, c.end, made.Add(c.after).UnixNano())
		if known != c.known || known && got != position {
			t.Errorf("%s: got %d %v, want %v", name, got, known, c.known)
		}
	}
	for _, other := range []string{uuid.Must(uuid.NewV7()).String(), uuid.NewString(), "", "0193a5c0-7b1e-7cc3-98c4-dc0c0c07398"} {
		if _, known := FindGenerated(key, "orders.eu", other, position, made.UnixNano()); known {
			t.Errorf("%q is known", other)
		}
	}
}

// TestAnIDDoesNotGiveItsKeyAway computes the key as a client could if the hash were xxhash: backwards from an id whose topic,
// position and time are known. Ten bits of the hash are not in the id, so that there are 1,024 keys to try.
func TestAnIDDoesNotGiveItsKeyAway(t *testing.T) {
	const key, ms = 0x1234567890abcdef, 1_800_000_000_123
	raw := uuid.MustParse(GeneratedID(key, "a", 5, ms*int64(time.Millisecond)))
	hash := binary.BigEndian.Uint64(raw[8:]) << (64 - hashBits)
	for rest := range uint64(1 << (64 - hashBits)) {
		if keyOfXXHash(hash|rest, 5, ms, 'a') == key {
			t.Fatal("the key can be computed from an id")
		}
	}
}

// keyOfXXHash returns the first of three numbers that have this xxhash with the byte after them.
func keyOfXXHash(h, second, third uint64, last byte) uint64 {
	const p1, p2, p3, p4, p5 = 11400714785074694791, 14029467366897019727, 1609587929392839161, 9650029242287828579, 2870177450012600261
	inverse := func(p uint64) uint64 { // modulo 2^64, by Newton's method
		x := p
		for range 6 {
			x *= 2 - p*x
		}
		return x
	}
	h = (h ^ h>>32) * inverse(p3)
	h = (h ^ h>>29 ^ h>>58) * inverse(p2)
	h ^= h >> 33
	h = bits.RotateLeft64(h*inverse(p1), -11) ^ uint64(last)*p5
	for _, n := range []uint64{third, second} {
		h = bits.RotateLeft64((h-p4)*inverse(p1), -27) ^ bits.RotateLeft64(n*p2, 31)*p1
	}
	h = bits.RotateLeft64((h-p4)*inverse(p1), -27) ^ (p5 + 25)
	return bits.RotateLeft64(h*inverse(p1), -31) * inverse(p2)
}
