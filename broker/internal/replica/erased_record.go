package replica

import (
	"strings"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// placeholderOf returns what readers get in place of an erased event.
func placeholderOf(r *segment.Record) *segment.Record {
	e := protocol.Event{Topic: r.Topic, Offset: r.Offset, Epoch: r.Epoch, ID: r.ID, Time: r.Time}
	if r.End {
		e.End, e.Type = true, protocol.EndType
	} else { // released readers of streams would take an empty payload for an empty chunk
		e.Type, e.ContentType, e.Data = protocol.ErasedType, "application/json", []byte("{}")
	}
	return &segment.Record{Event: e, Position: r.Position}
}

// blankOf returns the stored form of an erased event. It has the size of the original, because retention counts the
// bytes of records, and replicas rewrite their files at different times.
func blankOf(r *segment.Record) []byte {
	filler := func(s string) string { return strings.Repeat("-", len(s)) }
	e := r.Event
	e.Type, e.ContentType, e.Sender = filler(e.Type), filler(e.ContentType), filler(e.Sender)
	e.Data, e.Headers = make([]byte, len(e.Data)), nil
	for _, h := range r.Headers {
		e.Headers = append(e.Headers, protocol.Header{Name: filler(h.Name), Value: filler(h.Value)})
	}
	return segment.AppendRecord(nil, r.Position, &e)
}

// blankRaw is blankOf for a stored record.
func blankRaw(raw []byte) ([]byte, error) {
	r, _, err := segment.DecodeRecord(raw)
	if err != nil {
		return nil, err
	}
	return blankOf(r), nil
}
