package outbox

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// version identifies the content of a row. Every update changes xmin.
type version struct {
	seq  int64
	xmin string
}

// row is a pending row and its outcome in this round.
type row struct {
	version
	event     client.Event
	sent      bool
	published bool
	rejected  *protocol.Error // why it can never be published
	denied    *protocol.Error // why its topic waits: for a permission, or for room in its backlog
}

// newRow copies the text of the columns id, topic, type, headers and data.
func newRow(v version, size int64, columns [][]byte) row {
	r := row{version: v, event: client.Event{
		ID: string(columns[0]), Topic: string(columns[1]), Type: string(columns[2]), ContentType: "application/json", Data: bytes.Clone(columns[4]),
	}}
	switch {
	case size > maxRowBytes:
		r.rejected = protocol.PayloadTooLarge.Errorf("the row has %d bytes; the maximum payload is %d", size, protocol.MaxEventBytes)
	case r.event.ID == "":
		r.rejected = protocol.BadEventID.Errorf("id is empty, so a retry could not be deduplicated")
	case protocol.IsSystemTopic(r.event.Topic):
		r.rejected = protocol.BadTopic.Errorf("topic %s: names that begin with $ are reserved", protocol.Quote(r.event.Topic))
	default:
		r.event.Headers, r.rejected = parseHeaders(columns[3])
	}
	return r
}

func (r *row) hasOutcome() bool { return r.published || r.rejected != nil || r.denied != nil }

func (r *row) reason() string { return string(r.rejected.Code) + ": " + r.rejected.Detail }

// parseHeaders converts numbers and booleans to text and omits nulls. [] is how PHP encodes an empty map.
func parseHeaders(text []byte) (map[string]string, *protocol.Error) {
	if len(text) == 0 || string(text) == "[]" {
		return nil, nil
	}
	var values map[string]json.RawMessage
	if !utf8.Valid(text) || json.Unmarshal(text, &values) != nil {
		return nil, protocol.BadHeader.Errorf(`headers must be a JSON object in UTF-8, such as {"region":"eu"}`)
	}
	headers := make(map[string]string, len(values))
	for name, raw := range values {
		value := string(raw)
		switch raw[0] {
		case 'n':
			continue
		case '{', '[':
			return nil, protocol.BadHeader.Errorf("header %s must be a string, number or boolean", protocol.Quote(name))
		case '"':
			_ = json.Unmarshal(raw, &value) // validated with the object
		}
		headers[name] = value
	}
	return headers, nil
}
