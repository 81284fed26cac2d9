package encoding

import (
	"slices"

	"github.com/pushd/pushd/broker"
)

// Excluder is an [Encoder] of WebSocket frames whose events can name one recipient that must
// not receive them, usually their sender.
type Excluder interface {
	// Excluded returns the identity of that recipient, 0 if there is none.
	Excluded(item *broker.Item) uint64
	// AppendSkipped appends what that recipient receives instead, usually nothing.
	AppendSkipped(dst []byte, item *broker.Item) []byte
}

// excludedBy returns the excluded identity for each item, nil if no item has one.
func excludedBy(e Encoder, items []broker.Item) (ids []uint64) {
	x, ok := e.(Excluder)
	for i := 0; ok && i < len(items); i++ {
		if id := x.Excluded(&items[i]); id != 0 {
			if ids == nil {
				ids = make([]uint64, len(items))
			}
			ids[i] = id
		}
	}
	return ids
}

// Excludes reports whether some recipient needs [Chunk.For].
func (e *Encoded) Excludes() bool { return e.excluded != nil }

// For returns an encoding of the chunk for a recipient with some nonzero identities: e itself,
// or a copy if an item excludes one of them. The copy still has one end per item.
func (k *Chunk) For(e *Encoded, identities []uint64) *Encoded {
	if !slices.ContainsFunc(identities, func(id uint64) bool { return slices.Contains(e.excluded, id) }) {
		return e
	}
	own, start := &Encoded{Ends: make([]int, len(e.Ends))}, 0
	for i, end := range e.Ends {
		if slices.Contains(identities, e.excluded[i]) {
			own.Bytes = e.options.Encoder.(Excluder).AppendSkipped(own.Bytes, &k.Items[i])
		} else {
			own.Bytes = append(own.Bytes, e.Bytes[start:end]...)
		}
		own.Ends[i], start = len(own.Bytes), end
	}
	return own
}
