package pusher

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// message is a frame from a client.
type message struct {
	Event     string `json:"event"`
	Channel   string `json:"channel"`
	Data      text   `json:"data"`
	arguments arguments
	timing
}

// arguments are the data of pusher:subscribe, pusher:unsubscribe and pusher:signin.
type arguments struct {
	Channel     string    `json:"channel"`
	Auth        string    `json:"auth"`
	ChannelData text      `json:"channel_data"`
	UserData    text      `json:"user_data"`
	Recovery    *recovery `json:"pushd"`
}

// recovery is what the add-on adds to a subscribe.
type recovery struct {
	After   string   `json:"after"`
	Sockets []string `json:"sockets"` // IDs of earlier connections, oldest first
}

func (r *recovery) UnmarshalJSON(raw []byte) error {
	type plain recovery
	if len(raw) > maxRecoveryBytes {
		return fmt.Errorf(`"pushd" has %d bytes, at most %d are allowed`, len(raw), maxRecoveryBytes)
	}
	return json.Unmarshal(raw, (*plain)(r))
}

// element is an item of a list with a limit. Such a list is decoded into an array with one element
// more than the limit, because encoding/json then skips the rest without building it.
type element[T any] struct{ value *T }

func (e *element[T]) UnmarshalJSON(raw []byte) error {
	e.value = new(T)
	return json.Unmarshal(raw, e.value)
}

// valuesOf returns the items that the list had.
func valuesOf[T any](list []element[T]) (values []T) {
	for _, e := range list {
		if e.value != nil {
			values = append(values, *e.value)
		}
	}
	return values
}

// text is the content of a JSON string, or any other JSON value as it was written. It is nil
// if the field is absent.
type text []byte

func (t *text) UnmarshalJSON(raw []byte) error {
	if raw[0] != '"' {
		*t = bytes.Clone(raw)
		return nil
	}
	var s string
	err := json.Unmarshal(raw, &s)
	*t = append(text{}, s...)
	return err
}

func (t text) isEmpty() bool { return len(t) == 0 || string(t) == "null" }

// userID is a JSON string or number. It is empty for other values.
type userID string

func (u *userID) UnmarshalJSON(raw []byte) error {
	switch c := raw[0]; {
	case c == '"':
		return json.Unmarshal(raw, (*string)(u))
	case c == '-' || '0' <= c && c <= '9':
		*u = userID(raw)
	}
	return nil
}

func parseMessage(data []byte) (*message, error) {
	m := new(message)
	if err := decode(data, m, "a message", `{"event":"…","data":{…}}`); err != nil {
		return nil, err
	}
	switch m.Event {
	case "":
		return nil, protocol.BadRequest.Errorf(`the message has no "event"`)
	case "pusher:subscribe", "pusher:unsubscribe":
		return m, decode(m.Data, &m.arguments, "the data of "+m.Event, `{"channel":"…"}`)
	case "pusher:signin":
		return m, decode(m.Data, &m.arguments, "the data of "+m.Event, `{"auth":"…","user_data":"…"}`)
	}
	return m, nil
}

// decode ignores unknown fields, as Pusher does. what and form are for the error.
func decode(data []byte, into any, what, form string) error {
	err := wire.CheckJSON(data)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return protocol.BadJSON.Errorf("%s must be JSON of the form %s: %s", what, form, wire.DescribeJSONError(err))
	}
	return nil
}

// newEvent returns an event without a topic. excluded is a socket ID, or "".
func newEvent(name string, data []byte, excluded string) protocol.Event {
	e := protocol.Event{Type: name, Data: data, ContentType: "application/json"}
	if wire.KindOf(&e) != wire.KindJSON {
		e.ContentType = "text/plain; charset=utf-8"
	}
	if excluded != "" {
		e.Headers = []protocol.Header{{Name: headerSocket, Value: excluded}}
	}
	return e
}
