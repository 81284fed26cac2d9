package segment

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/pushd/pushd/broker/internal/paging"
)

// mapping is the file behind a sealed index. Reading it raises SIGBUS if the file was truncated or a sector is
// unreadable. Every access therefore goes through [guarded], which continues with an index rebuilt from the segment.
type mapping struct {
	segment *Segment
	pages   *paging.File
	end     []byte // the last 8 bytes; a truncation within their page zeroes them without a fault
	wantEnd uint64

	head     [indexHead]byte
	bytes    []byte
	parities []uint16 // by line of bytes

	rebuilding sync.Once
	rebuilt    atomic.Pointer[Index]
	faulted    atomic.Bool
}

// TakeFault reports, once, that the index file has become unreadable and should be written again.
func (x *Index) TakeFault() bool { return x.file != nil && x.file.faulted.Swap(false) }

// Pages returns the mapped file of the index, nil if the index is in memory.
func (x *Index) Pages() *paging.File {
	if x.file == nil {
		return nil
	}
	return x.file.pages
}

// guarded calls read with x. If the file of x fails, it calls read again with the rebuilt index. If a page is not in
// memory, it ends the caller's [paging.Attempt], or else waits and calls read again.
//
// Callers are marked go:noinline: once inlined into another package, their function literal escapes to the heap.
func guarded[T any](x *Index, read func(*Index) T) (v T) {
	m := x.file
	if m == nil {
		return read(x)
	}
	if m.rebuilt.Load() == nil {
		intact := paging.Guard(func() {
			m.need(m.end)
			if m.need(m.end[7:]); binary.LittleEndian.Uint64(m.end) != m.wantEnd {
				panic(parityFault{})
			}
			v = read(x)
		})
		if intact {
			return v
		}
		m.rebuilding.Do(func() { m.rebuild(x) })
	}
	return read(m.rebuilt.Load())
}

// rebuild builds a sealed index in memory. If the segment is unreadable too, no correct result exists and the process
// must exit; the next start finds the damage and rebuilds the replica.
func (m *mapping) rebuild(old *Index) {
	slots, names := map[string]uint32{}, map[uint32]string{}
	x, err := m.segment.Rescan(func(topic string) uint32 {
		slot, ok := slots[topic]
		if !ok {
			slot = uint32(len(slots))
			slots[topic], names[slot] = slot, topic
		}
		return slot
	})
	if err == nil {
		file := x.encode(indexInfo{}, keysOf(names))
		x, _, err = parseIndex(file, file)
	}
	if err != nil {
		panic(fmt.Errorf("%s and its index are both unreadable: %w", m.segment.Path, err))
	}
	x.firstOwner = uint32(len(old.directory) / directoryEntry)
	m.rebuilt.Store(x)
	m.faulted.Store(true)
}
