package loop

import (
	"github.com/pushd/pushd/protocol/heap"
)

const (
	collectorBytes = 56 << 20 // of Go's limit, but from an eighth to a quarter of it, without which the heap is crowded
	crowdedShare   = 16       // of the budget, above which other bodies exclude a large one from a crowded heap
)

// heapUse is the Go runtime's memory, in bytes.
type heapUse struct {
	limit uint64
	held  uint64 // with garbage, since the kernel counts it too
	live  uint64 // at the last collection
}

func readHeapUse() heapUse {
	now := heap.Read()
	return heapUse{limit: now.Limit, held: now.Held, live: now.Live}
}

func (h heapUse) isCrowded() bool {
	return h.live > h.limit-max(h.limit/8, min(collectorBytes, h.limit/4))
}

// isBeyondLimit reports whether the runtime holds more than its limit, in a process that the kernel may kill for it. One
// whose live heap is a sixth above the limit has more memory than that says.
func (h heapUse) isBeyondLimit() bool {
	return h.held > h.limit+h.limit/100 && h.live < h.limit+h.limit/6
}

// Receive counts n more bytes of a request body from the network, which then has a size, until [Memory.EndBody]. It returns
// an error for a large body beside too many others on a crowded heap, since every replica copies an accepted body
// several times.
func (m *Memory) Receive(n, size int) error { return m.receive(n, size, readHeapUse) }

func (m *Memory) receive(n, size int, read func() heapUse) error {
	others := m.bodies.Add(int64(n)) - int64(size)
	if size > Allowance && m.tight.Load() && others > m.limit.Load()/crowdedShare && read().isCrowded() {
		return m.Reject("this request body")
	}
	return nil
}

// EndBody stops counting the bytes that [Memory.Receive] was given for a body.
func (m *Memory) EndBody(size int) {
	if size != 0 {
		m.bodies.Add(-int64(size))
	}
}
