package replica

import (
	"runtime/debug"
	"runtime/metrics"
)

// garbagePart of Go's memory limit must be garbage or free before a collection is worth waiting for. A node whose live
// heap exceeds the limit would otherwise do nothing else. The part is small, since whatever was allocated during the last
// collection counts as live.
const garbagePart = 64

// awaitCollector collects garbage if it has taken the runtime beyond its limit. The runtime gives the collector at most
// half of the CPU. Beyond that it lets the heap grow and keeps free pages, which on a nearly full node ends with the kernel.
func awaitCollector() {
	samples := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	limit, held := samples[0].Value.Uint64(), samples[1].Value.Uint64()-samples[2].Value.Uint64()
	objects, live, free := samples[3].Value.Uint64(), samples[4].Value.Uint64(), samples[5].Value.Uint64()
	if held > limit && objects+free > live+limit/garbagePart {
		debug.FreeOSMemory()
	}
}
