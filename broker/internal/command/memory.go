package command

import (
	"github.com/pushd/pushd/protocol/wire"
)

// ForgetIDs is the kind of an entry that shortens the deduplication window once, to [Command.Since].
const ForgetIDs Kind = 18

// NoMemory is the If-Match of a proposal that its leader has refused. No topic reaches that offset, so every replica
// refuses it too, and the batch keeps its size and number.
const NoMemory = 0xfe6d656d6f7279fe

// EncodeForgetIDs returns the entry that forgets the ids from before a time, in nanoseconds since 1970.
func EncodeForgetIDs(now, since int64) []byte {
	return wire.AppendUvarints(appendHead(nil, ForgetIDs, now), uint64(since))
}
