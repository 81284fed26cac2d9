package command

import (
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// EraseEvents is the kind of an [Erase]: topic, epoch, count, offsets.
const EraseEvents Kind = 17

// Erase replaces events of one topic by placeholders.
type Erase struct {
	Topic   string   `json:"topic"`
	Epoch   uint64   `json:"epoch"`
	Offsets []uint64 `json:"offsets"`
}

// Encode returns the log entry.
func (e *Erase) Encode(now int64) []byte {
	entry := wire.AppendBytes(appendHead(nil, EraseEvents, now), e.Topic)
	entry = wire.AppendUvarints(entry, e.Epoch, uint64(len(e.Offsets)))
	return wire.AppendUvarints(entry, e.Offsets...)
}

func readErase(r *wire.BinaryReader) Erase {
	e := Erase{Topic: r.Text(protocol.MaxTopicBytes), Epoch: r.Uvarint()}
	for range r.Count(MaxEvents, 1) {
		e.Offsets = append(e.Offsets, r.Uvarint())
	}
	return e
}
