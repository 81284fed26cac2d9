package loop

import "runtime/metrics"

const (
	collectorBytes = 56 << 20 // of Go's limit, but at most a quarter, without which the heap is crowded
	crowdedShare   = 16       // of the budget, above which other requests exclude a large body from a crowded heap
)

// heapUse is the Go runtime's memory, in bytes.
type heapUse struct {
	limit uint64
	held  uint64 // with garbage, since the kernel counts it too
	live  uint64 // at the last collection
}

func readHeapUse() heapUse {
	samples := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	return heapUse{limit: samples[0].Value.Uint64(), held: samples[1].Value.Uint64() - samples[2].Value.Uint64(), live: samples[3].Value.Uint64()}
}

func (h heapUse) isCrowded() bool { return h.live > h.limit-min(collectorBytes, h.limit/4) }

func (h heapUse) isBeyondLimit() bool { return h.held > h.limit+h.limit/100 }

// strainsHeap reports whether the collector could not keep up with a large body. Every replica copies an accepted body
// several times, so a crowded heap takes only a few at once.
func (m *Memory) strainsHeap(size int, h heapUse) bool {
	others := m.used.Load() - m.conns.Load() - 2*int64(size) // a body is charged at most twice
	return h.isBeyondLimit() || h.isCrowded() && others > m.limit.Load()/crowdedShare
}
