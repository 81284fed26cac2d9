package topics

import (
	"math/bits"
	"unsafe"
)

// The heap of a chunk and of its [loadedTopics], with the allocator's header and rounding.
const chunkBytes, loadedTopicsBytes = 640, 2304

// Bytes estimates the table's live heap, in constant time. It leaves out the pasts of loaded topics.
func (tt *Table) Bytes() int64 {
	const (
		pointerBytes, sliceBytes = 8, 24
		slotBytes                = 4
	)
	// A block of the order shrinks once three quarters of it are free.
	order := min(len(tt.order)*orderBlock, 4*tt.count)*slotBytes + cap(tt.order)*sliceBytes
	return tt.bytes.Load() + tt.loadedBytes.Load() + tt.byHash.size() + int64(order+cap(tt.chunks)*pointerBytes+cap(tt.names)+cap(tt.numbers))
}

// IdleBytes estimates the heap that remains once all topics are idle. Unlike [Table.Bytes], it does not fall after a burst,
// and is about the same on all replicas.
func (tt *Table) IdleBytes() int64 {
	const packedTopicBytes, roundingPart = 42, 16
	usual := tt.nameBytes + tt.nameBytes/roundingPart + int64(tt.count)*packedTopicBytes
	packed := tt.Bytes() - tt.loadedBytes.Load() // far more only if many topics have a past
	return max(usual, packed-packed/roundingPart)
}

// allocated approximates the size class of an allocation: a multiple of 16, with at most eight classes per doubling.
func allocated(bytes int) int64 {
	step := 1 << max(4, bits.Len(uint(bytes))-4)
	return int64((bytes + step - 1) &^ (step - 1))
}

func sizeOf[T any]() int { return int(unsafe.Sizeof(*new(T))) }

// size returns the heap of a loaded topic.
func (t *Topic) size() int64 { return allocated(sizeOf[Topic]()) + allocated(len(t.Name)) }

// size returns the heap of a packed form, which may be nil.
func (p *packedTopics) size() int64 {
	if p == nil {
		return 0
	}
	bytes := allocated(sizeOf[packedTopics]()) + allocated(len(p.names)) + int64(cap(p.numbers)+cap(p.pasts)*sizeOf[Past]())
	for i := range p.pasts {
		bytes += allocated(cap(p.pasts[i].Epochs) * sizeOf[oldEpoch]())
	}
	return bytes
}

// size follows the runtime's maps, which double when seven eighths of their places are taken.
func (m *slotsByHash) size() (bytes int64) {
	const groupPlaces, groupBytes = 8, 74
	for i := range m {
		if peak := m[i].peak; peak > 0 {
			bytes += groupBytes << bits.Len(uint(peak*8/7/groupPlaces))
		}
	}
	return bytes
}
