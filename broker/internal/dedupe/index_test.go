package dedupe

import (
	"math/rand/v2"
	"testing"
)

func TestIDsAgreeWithAMapThroughGrowthExpiryAndCompaction(t *testing.T) {
	d, newest, chance := NewIDs(), map[Key]uint64{}, rand.New(rand.NewPCG(1, 1))
	const events = 2*minIDs + 20_000
	for position := uint64(1); position <= events; position++ {
		key := Key{chance.Uint64N(400), chance.Uint64N(400)}
		want := newest[key]
		if position-want > minIDs {
			want = 0
		}
		if got, ok := d.Find(key); got.Position != want || ok != (want != 0) {
			t.Fatalf("at position %d: got %+v and %v, want position %d", position, got, ok, want)
		}
		d.Add(SeenID{Key: key, Epoch: key[0] % 2, Position: position, Time: int64(position) * int64(Window)})
		newest[key] = position
	}
	odd := d.StartCopy().IDs.Retain(map[uint64]bool{1: true})
	for key, position := range newest {
		if got, ok := odd.Find(key); ok != (key[0]%2 == 1 && events-position < minIDs) || ok && got.Position != position {
			t.Fatalf("key %v of position %d: got %+v and %v after Retain", key, position, got, ok)
		}
	}
}
