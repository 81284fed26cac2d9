package command

import "github.com/pushd/pushd/protocol/wire"

// versionScheduled is added to version 1 or 2 of a [PublishDue], and of a publish whose proposals may have
// steps. Such a publish always ends with rooms. No entry has version 8.
const versionScheduled = 8

// PublishDue is the kind of an entry that publishes the first pending events that are due at its time. It names none, so
// it is correct whichever cancels, replacements and other such entries precede it in the log.
const PublishDue Kind = 16

// EncodePublishDue returns a [PublishDue] that stops once it has published the given events or bytes.
func EncodePublishDue(now int64, events, bytes int) []byte {
	entry := wire.AppendUvarints(appendHead(nil, PublishDue, now), uint64(events), uint64(bytes))
	entry[0] += versionScheduled
	return entry
}
