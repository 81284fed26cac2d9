package replica

import (
	"runtime/debug"

	"github.com/pushd/pushd/protocol/heap"
)

const (
	// garbagePart of Go's memory limit must be garbage or free before a collection is worth waiting for. The part is small,
	// since whatever was allocated during the last collection counts as live.
	garbagePart = 64
	// beyondPart of the default limit is the memory above it. A node with a larger live heap has more than its limit says.
	beyondPart = 6
)

// heapUse is the Go runtime's memory, in bytes.
type heapUse struct {
	limit uint64
	held  uint64 // by the runtime
	heap  uint64 // objects and free pages
	live  uint64 // at the last collection
}

func (h heapUse) needsCollection() bool {
	return h.held > h.limit && h.heap > h.live+h.limit/garbagePart && h.live < h.limit+h.limit/beyondPart
}

// awaitCollector collects garbage if it has taken the runtime beyond its limit. The runtime gives the collector at most
// half of the CPU. Beyond that it lets the heap grow and keeps free pages, which on a nearly full node ends with the kernel.
func awaitCollector() {
	now := heap.Read()
	use := heapUse{limit: now.Limit, held: now.Held, heap: now.Objects + now.Free, live: now.Live}
	if use.needsCollection() {
		debug.FreeOSMemory()
	}
}
