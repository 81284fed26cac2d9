package encoding

import (
	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol/wire"
)

// Encoder writes what a subscriber receives in the format of one protocol, as complete
// frames or blocks. Each [Encoding] except [Poll] is one.
//
// Encoders must be comparable. Subscribers with equal encoders share the encoded bytes, so
// the output may depend only on the arguments. sub is the ID of the subscription, nil if
// the connection does not need it.
type Encoder interface {
	// Name returns the encoder's label in metrics.
	Name() string
	// AppendItem appends an event or a gap.
	AppendItem(dst []byte, sub *uint64, item *broker.Item) []byte
	// AppendPresence appends a change of a topic's members.
	AppendPresence(dst []byte, sub *uint64, c *wire.PresenceChange) []byte
}

// Name returns the encoding's label in metrics.
func (e Encoding) Name() string { return Names[e] }

// appendItem calls a built-in encoding directly: an argument of an interface method
// escapes, which would cost an allocation per call.
func (v *Options) appendItem(dst []byte, item *broker.Item) []byte {
	switch e := v.Encoder.(type) {
	case nil:
		return v.Encoding.AppendItem(dst, v.Sub(), item)
	case Encoding:
		return e.AppendItem(dst, v.Sub(), item)
	}
	var sub *uint64
	if v.Numbered {
		sub = new(v.Number)
	}
	return v.Encoder.AppendItem(dst, sub, item)
}
