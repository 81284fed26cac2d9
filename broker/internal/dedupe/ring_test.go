package dedupe

import (
	"slices"
	"testing"
	"time"
)

func TestRingsThatShareBlocksAreIndependent(t *testing.T) {
	edges := []int{0, 1, blockIDs - 1, blockIDs, blockIDs + 1, 2 * blockIDs, 2*blockIDs + 5}
	for i, end := range edges {
		for _, place := range edges[:i+1] {
			var source ring
			shared := pushOffsets(&source, 0, end)[place:]
			copied := source.from(place)
			wantCopied := slices.Concat(shared, pushOffsets(&copied, 10_000, blockIDs+1))
			wantSource := pushOffsets(&source, 20_000, blockIDs+1)
			for range end {
				source.pop()
			}
			if !hasOffsets(&source, wantSource) || !hasOffsets(&copied, wantCopied) {
				t.Errorf("copy from %d of %d ids: one ring changed the other", place, end)
			}
			if slices.ContainsFunc(source.blocks[:end/blockIDs], func(b *block) bool { return b != nil }) {
				t.Errorf("a block of the %d forgotten ids is not released", end)
			}
		}
	}
}

func pushOffsets(r *ring, first uint64, n int) (offsets []uint64) {
	for i := range uint64(n) {
		r.push(SeenID{Offset: first + i})
		offsets = append(offsets, first+i)
	}
	return offsets
}

func hasOffsets(r *ring, want []uint64) bool {
	return slices.EqualFunc(slices.Collect(r.all()), want, func(s SeenID, offset uint64) bool { return s.Offset == offset })
}

// BenchmarkAdd fills a table past its first compaction, and sums the calls that would stall a partition.
func BenchmarkAdd(b *testing.B) {
	b.ReportAllocs()
	var stalled time.Duration
	for b.Loop() {
		d := NewIDs()
		for i := range uint64(3 * maxIDs) {
			began := time.Now()
			d.Add(SeenID{Key: Key{i}})
			if took := time.Since(began); took > 5*time.Millisecond {
				stalled += took
			}
		}
	}
	b.ReportMetric(stalled.Seconds()*1e3/float64(b.N), "stalled-ms/op")
}
