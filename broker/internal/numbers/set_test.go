package numbers

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/pushd/pushd/protocol/wire"
)

func TestASetAgreesWithAList(t *testing.T) {
	number := rapid.Custom(func(t *rapid.T) uint64 {
		near := rapid.SampledFrom([]uint64{0, blockSize - 4, 5 * blockSize, math.MaxUint64 - 8}).Draw(t, "near")
		return near + rapid.Uint64Range(0, 8).Draw(t, "distance")
	})
	rapid.Check(t, func(t *rapid.T) {
		var set, copied Set
		var model []uint64
		encoded := copied.Append(nil)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				n := number.Draw(t, "n")
				set.Add(n)
				model = append(model, n)
			},
			"delete": func(t *rapid.T) {
				rest := rapid.Uint64Range(0, 2).Draw(t, "rest")
				unwanted := func(n uint64) bool { return n%3 == rest }
				for _, block := range set.Blocks() {
					set.DeleteFunc(block, unwanted)
				}
				model = slices.DeleteFunc(model, unwanted)
			},
			"clone":  func(*rapid.T) { copied, encoded = set.Clone(), set.Append(nil) },
			"decode": func(*rapid.T) { set = Read(wire.NewBinaryReader(set.Append(nil))) },
			"": func(t *rapid.T) {
				first, last := number.Draw(t, "first"), number.Draw(t, "last")
				between := slices.ContainsFunc(model, func(n uint64) bool { return first <= n && n <= last })
				if set.Has(first) != slices.Contains(model, first) || set.HasBetween(first, last) != between || set.IsEmpty() != (len(model) == 0) {
					t.Fatalf("%v differs from %v at %d to %d", set, model, first, last)
				}
				if !bytes.Equal(copied.Append(nil), encoded) {
					t.Fatal("a copy has changed with its original")
				}
			},
		})
	})
}

func FuzzRead(f *testing.F) {
	f.Add([]byte{3, 1, 0xff, 0x7f, 2}, uint64(1))
	f.Fuzz(func(t *testing.T, b []byte, n uint64) {
		set := Read(wire.NewBinaryReader(b))
		set.Add(n)
		r := wire.NewBinaryReader(set.Append(nil))
		again := Read(r)
		if r.Err() != nil || again.IsEmpty() {
			t.Errorf("got %v and %v after encoding %v", again, r.Err(), set)
		}
	})
}
