package native

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// maxCommandBytes limits a command, without an event's data.
const maxCommandBytes = 64 << 10

// parseCommand reads one line. If that fails, the command has at least its id and its kind,
// as far as they are readable.
func parseCommand(line []byte) (c wire.Command, err error) {
	if len(line) > maxCommandBytes {
		if c, err := checkLong(line); err != nil {
			return c, err
		}
	}
	if err := json.Unmarshal(line, &c); err != nil {
		var only struct {
			ID *uint64 `json:"id"`
		}
		if json.Unmarshal(line, &only) != nil { // without a readable id
			only.ID = nil
		}
		c.ID = only.ID
		if refusal, ok := errors.AsType[*protocol.Error](err); ok {
			return c, refusal
		}
		return c, protocol.BadJSON.Errorf("the command is malformed: %s", wire.DescribeJSONError(cmp.Or(wire.CheckJSON(line), wire.LocateJSONError(err, line, new(wire.Command)))))
	}
	count := 0
	for _, set := range []bool{
		c.Subscribe != nil, c.Unsubscribe != nil, c.Publish != nil, c.History != nil,
		c.Presence != nil, c.Refresh != nil, c.Ping != nil,
	} {
		if set {
			count++
		}
	}
	if count != 1 {
		return c, protocol.BadRequest.Errorf("the line has %d commands; it must have one of subscribe, unsubscribe, publish, history, presence, refresh, ping", count)
	}
	return c, nil
}

// checkLong refuses a long line, unless it is long because of an event's data.
// Decoding 100,000 topics or headers would block the loop for half a second.
func checkLong(line []byte) (refused wire.Command, err error) {
	var c struct {
		ID        *uint64
		Subscribe *struct{}
		Publish   *struct {
			Data       json.RawMessage
			DataBase64 json.RawMessage `json:"data_base64"`
		}
	}
	if _, malformed := errors.AsType[*json.SyntaxError](json.Unmarshal(line, &c)); malformed {
		return refused, nil // parseCommand says why
	}
	n := len(line)
	if refused.ID = c.ID; c.Publish != nil {
		refused.Publish, n = &wire.PublishCommand{}, n-len(c.Publish.Data)-len(c.Publish.DataBase64)
	} else if c.Subscribe != nil {
		refused.Subscribe = &wire.SubscribeCommand{}
	}
	if n > maxCommandBytes {
		err = protocol.PayloadTooLarge.Errorf("the command has %d bytes without the event's data, at most %d are allowed", n, maxCommandBytes)
	}
	return refused, err
}
