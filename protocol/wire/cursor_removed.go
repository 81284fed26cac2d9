package wire

import "github.com/pushd/pushd/protocol"

// A RemovedMark is the position of a selector that the subscriber removed while patterns were still behind it. Those
// patterns skip the selector's events up to that position. It grants no access to the selector.
type RemovedMark struct {
	Fingerprint uint64
	Partition   uint16
	Position    uint64
	Patterns    MarkSet
	// Began and Since are the removed selector's start, as in [PartitionCursor]. Nodes before protocol 7 cannot read them.
	Began, Since uint64
}

// removedGroup takes the place of a partition number in a wide cursor. One RemovedMark follows.
const removedGroup = protocol.MaxPartitions

// startedGroup is removedGroup for a mark with a start, which follows it.
const startedGroup = removedGroup + 1

func (m RemovedMark) append(b []byte) []byte {
	b = appendMarkSet(AppendUvarints(b, removedGroup+uint64(Bit(m.Began != 0)), m.Fingerprint, uint64(m.Partition), m.Position), m.Patterns)
	if m.Began == 0 {
		return b
	}
	return AppendUvarints(b, m.Began, m.Since)
}

func readRemovedMark(r *BinaryReader, started bool) RemovedMark {
	m := RemovedMark{
		Fingerprint: readAtMost(r, fingerprintMask), Partition: uint16(readAtMost(r, protocol.MaxPartitions-1)),
		Position: r.Uvarint(), Patterns: readMarkSet(r),
	}
	if started {
		if m.Began, m.Since = r.Uvarint(), r.Uvarint(); m.Began == 0 {
			r.fail()
		}
	}
	return m
}
