package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// CutCommand splits a text message of pushd.v1.json after its first command. A line break
// ends a command unless it is inside an object, so a command may be pretty-printed. A byte
// order mark before it is skipped.
func CutCommand(message []byte) (command, rest []byte) {
	message = bytes.TrimPrefix(message, []byte("\ufeff"))
	command, rest, _ = bytes.Cut(message, []byte{'\n'})
	if len(rest) == 0 || rest[0] == '{' && bytes.HasSuffix(command, []byte{'}'}) { // "}{" never occurs inside a value
		return command, rest
	}
	depth, quoted := 0, false
	for i := 0; i < len(message); i++ {
		switch c := message[i]; {
		case c == '\n' && (depth <= 0 || quoted):
			return message[:i], message[i+1:]
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
	}
	return message, nil
}

// UnmarshalJSON accepts the names and values that a URL does. See [ReadOptions].
func (c *SubscribeCommand) UnmarshalJSON(text []byte) error {
	o, _, err := readOptions.decode(text)
	isOn := func(name string) bool { return o.Get(name) == "true" || o.Get(name) == "1" }
	watch := o.Get("presence") == "watch"
	*c = SubscribeCommand{
		Topics: input.List(o["topic"]...), After: startOf(o), OnGap: o.Get("on_gap"), Filter: filterOf(o), Deletions: isOn("deletions"),
		Presence: watch || isOn("presence"), Watch: watch || isOn("watch"), Member: o.Get("member"), Info: rawOption(o, "info"), Status: rawOption(o, "status"),
		Options: o,
	}
	if o.Has("envelope") {
		c.Envelope = new(isOn("envelope"))
	}
	if age, err := strconv.ParseUint(o.Get("status_age_ms"), 10, 64); err == nil { // the server validates Options
		c.StatusAgeMS = &age
	}
	return err
}

// subscriptionID is the field by which a command names one subscription.
type subscriptionID struct {
	Sub *uint64 `json:"sub"`
}

// UnmarshalJSON reads the topics as a subscribe command does.
func (c *UnsubscribeCommand) UnmarshalJSON(text []byte) error {
	var v subscriptionID
	o, _, err := readOptions.decode(text)
	err = cmp.Or(err, json.Unmarshal(text, &v))
	*c = UnsubscribeCommand{Topics: input.List(o["topic"]...), Sub: v.Sub}
	return err
}

// UnmarshalJSON accepts the names and values that a URL does. See [ReadOptions].
func (c *HistoryCommand) UnmarshalJSON(text []byte) error {
	o, _, err := readOptions.decode(text)
	*c = HistoryCommand{Topic: o.Get("topic"), After: startOf(o), Before: o.Get("before"), Options: &o}
	c.Limit, _ = strconv.Atoi(o.Get("limit")) // the server validates Options
	c.Epoch, _ = strconv.ParseUint(o.Get("epoch"), 10, 64)
	if f := filterOf(o); f.Types != nil || f.Headers != nil {
		c.Filter = &f
	}
	return err
}

// UnmarshalJSON accepts the names and values that a subscribe command does.
func (c *PresenceCommand) UnmarshalJSON(text []byte) error {
	var v subscriptionID
	o, _, err := readOptions.decode(text)
	if err = cmp.Or(err, json.Unmarshal(text, &v)); err != nil {
		return err
	}
	if len(o["topic"]) > 1 {
		return errors.New("presence takes one topic")
	}
	*c = PresenceCommand{Topic: o.Get("topic"), After: startOf(o), Info: rawOption(o, "info"), Status: rawOption(o, "status"), Sub: v.Sub}
	if c.Limit, err = strconv.Atoi(cmp.Or(o.Get("limit"), "0")); err != nil {
		return fmt.Errorf("limit is %s, not a whole number", protocol.Quote(o.Get("limit")))
	}
	return nil
}

func startOf(o url.Values) string {
	return cmp.Or(o.Get("after"), o.Get("cursor"), cmp.Or(o["last_event_id"]...))
}

func rawOption(o url.Values, name string) json.RawMessage {
	if !o.Has(name) {
		return nil
	}
	return json.RawMessage(o.Get(name))
}

func filterOf(o url.Values) Filter {
	f := Filter{Types: o["type"]}
	for option, values := range o {
		if name, ok := strings.CutPrefix(option, HeaderOption); ok {
			if f.Headers == nil {
				f.Headers = map[string]Terms{}
			}
			f.Headers[name] = values
		}
	}
	return f
}
