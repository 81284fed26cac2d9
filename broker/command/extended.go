package command

import "github.com/pushd/pushd/protocol/wire"

// versionExtended is added to the version of an entry with extended events (see [wire.IsExtended]). The layout is the
// same. A replica that cannot read such events then stops, instead of skipping the entry as malformed.
const versionExtended = 2

// IsExtended reports whether an entry has a version that nodes below peer protocol 6 cannot read.
func IsExtended(entry []byte) bool { return len(entry) > 0 && entry[0] > versionMakesID }

// FinishPublish sets the version of a complete publish command from its events, and returns the entry.
func FinishPublish(entry []byte) []byte {
	r := wire.NewBinaryReader(entry[2:])
	if r.Uvarint(); entry[0] == versionMakesID {
		r.Fixed64()
	}
	var flags byte
	for range r.Count(MaxEvents, MinProposalBytes) {
		if flags |= skipConditions(r); flags&flagBatch != 0 {
			break
		}
		r.SkipEvent()
	}
	switch {
	case flags&flagBatch != 0:
		entry[0] += versionNumbered
	case flags&flagStep != 0:
		entry[0] += versionScheduled
	case r.SawExtended():
		entry[0] += versionExtended
	}
	return entry
}
