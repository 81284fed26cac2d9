// Package heap reads how much memory the Go runtime uses, without stopping the world.
package heap

import "runtime/metrics"

// Use is the Go runtime's memory, in bytes.
type Use struct {
	Limit     uint64 // math.MaxInt64 if there is none
	Held      uint64 // by the runtime, with garbage: what the kernel counts
	Live      uint64 // at the last collection
	Objects   uint64 // live or dead
	Free      uint64 // pages without objects that have not been returned to the kernel
	Unused    uint64 // reserved for objects, on pages that have some
	Allocated uint64 // since the process started
}

// Read returns the present use.
func Read() Use {
	samples := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return Use{Limit: value(0), Held: value(1) - value(2), Live: value(3), Objects: value(4), Free: value(5), Unused: value(6), Allocated: value(7)}
}

// Limit returns [Use.Limit] alone, which is cheaper to read.
func Limit() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
