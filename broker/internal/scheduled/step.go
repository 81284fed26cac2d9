package scheduled

import (
	"strconv"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Action says what a [Step] does. Logs store the values.
type Action byte

const (
	StoreAt    Action = 1 // stores the event, in place of the one with its key
	StoreAfter Action = 2 // the same, with a delay instead of a due time
	Cancel     Action = 3 // removes the event of the key
	Restore    Action = 4 // stores an event of a backup regardless of limits, unless its key is pending
)

// Step turns a proposed publish into a change of its topic's pending events.
type Step struct {
	Action Action
	Key    string
	Time   int64 // in nanoseconds: the due time since 1970, or the delay of [StoreAfter]
	Limit  int   // the bytes at which the set is full
}

// Due returns the due time of the step's event, if its log entry has the time now.
func (s *Step) Due(now int64) int64 {
	if s.Action == StoreAfter {
		return now + s.Time
	}
	return s.Time
}

// RequestID returns the text by which a repeated step is recognized in its topic. It begins with a byte that no id of an
// immediate publish has. e is the proposal's event, whose offset is the number of the request.
func (s *Step) RequestID(e *protocol.Event) string {
	switch s.Action {
	case Cancel:
		return "\x00cancel\x00" + s.Key + "\x00" + e.ID
	case Restore: // one id may occur under several keys, and a backup may be restored again after a deletion
		return "\x00restore\x00" + s.Key + "\x00" + strconv.FormatUint(e.Offset, 10)
	}
	return "\x00store\x00" + wire.Identity(e)
}

// Append encodes the step.
func (s *Step) Append(dst []byte) []byte {
	dst = wire.AppendBytes(append(dst, byte(s.Action)), s.Key)
	return wire.AppendUvarints(dst, uint64(s.Time), uint64(s.Limit))
}

// ReadStep reads what [Step.Append] has written.
func ReadStep(r *wire.BinaryReader) Step {
	return Step{Action: Action(r.Byte()), Key: r.Text(protocol.MaxLabelBytes), Time: int64(r.Uvarint()), Limit: int(r.Uvarint())}
}
