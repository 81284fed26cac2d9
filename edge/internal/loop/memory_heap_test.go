package loop

import "testing"

func TestACrowdedHeapTakesOnlyAFewLargeBodiesAtOnce(t *testing.T) {
	const mib = 1 << 20
	small, large := uint64(217*mib), uint64(870*mib)
	for _, c := range []struct {
		name                string
		heap                heapUse
		others, connections int
		want                bool
	}{
		{"a burst on a crowded heap", heapUse{small, small, 180 * mib}, 4 * mib, 0, true},
		{"one body on a crowded heap", heapUse{small, small, 180 * mib}, 0, 0, false},
		{"one body beside idle connections", heapUse{small, small, 180 * mib}, 0, 20 * mib, false},
		{"a burst on a roomy heap", heapUse{small, small, 150 * mib}, 20 * mib, 0, false},
		{"a burst on a large heap that is seven eighths full", heapUse{large, large, large / 8 * 7}, 20 * mib, 0, false},
		{"one body beyond the limit", heapUse{small, 230 * mib, 150 * mib}, 0, 0, true},
	} {
		var m Memory
		m.limit.Store(27 * mib)
		m.AddConnection(c.connections)
		m.Add(c.others + 2*4*mib)
		if got := m.strainsHeap(4*mib, c.heap); got != c.want {
			t.Errorf("%s: got rejected = %v, want %v", c.name, got, c.want)
		}
	}
}
