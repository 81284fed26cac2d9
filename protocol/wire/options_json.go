package wire

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
)

// A valueKind says which JSON values an option takes. Each kind includes those before it.
type valueKind uint8

const (
	onlyString valueKind = iota
	orNumber             // its digits, as in a URL
	orBool               // "true" or "false"
	anyJSON              // the JSON text itself
)

// decode reads the fields of a JSON object as the options that a URL with the same names would
// have. A field that is null is absent; a header that is null has no values. It also returns the
// unrelated fields. With an error it returns what it could read, so that the topic is known.
func (t optionTable) decode(text []byte) (options url.Values, unrelated []string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(text, &fields); err != nil || !utf8.Valid(text) {
		return nil, nil, cmp.Or(CheckJSON(text), err)
	}
	options = url.Values{}
	var first error
	for _, field := range slices.SortedFunc(maps.Keys(fields), compareNames) {
		switch o, rest := t.find(field); {
		case o.name == "" && string(fields[field]) == "null":
		case o.orFalse && string(fields[field]) == "false":
		case o.refusal != "" && o.isHarmless(strings.Trim(string(fields[field]), `"`)):
		case o.name == "", o.name == "schedule_key" && strings.IndexByte("{[t", fields[field][0]) >= 0:
			unrelated = append(unrelated, field)
		case o.name == HeaderOption && rest == "":
			err = decodeHeaders(options, field, fields[field])
		case o.takes == anyJSON || o.name == HeaderOption || string(fields[field]) != "null":
			err = t.decodeField(options, o, field, fields[field])
		}
		first = cmp.Or(first, err)
	}
	return options, unrelated, first
}

func (t optionTable) decodeField(options url.Values, o option, field string, value json.RawMessage) error {
	name, err := t.canonical(field)
	if err != nil {
		return err
	}
	values, err := o.decodeValues(value)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if e.Field = cutIndex(field); o.name == HeaderOption {
			e.Field = protocol.Quote(field)
		}
	}
	options[name] = append(options[name], values...)
	return err
}

func decodeHeaders(options url.Values, field string, value json.RawMessage) error {
	if s := (scanner{rest: value}); s.next('[') && s.next(']') { // PHP encodes an empty map as []
		return nil
	}
	var headers map[string]json.RawMessage
	if err := json.Unmarshal(value, &headers); err != nil {
		return fmt.Errorf(`%s must be an object such as {"region":"eu"}, but %s`, field, DescribeJSONError(err))
	}
	for name, value := range headers {
		values, err := option{takes: orBool, list: true}.decodeValues(value)
		if err != nil {
			return fmt.Errorf("%s entry %s must be a string, but %s", field, protocol.Quote(name), DescribeJSONError(err))
		}
		options[HeaderOption+name] = append(options[HeaderOption+name], values...)
	}
	return nil
}

// decodeValues returns the texts of a JSON value.
func (o option) decodeValues(value json.RawMessage) (texts []string, err error) {
	items := []json.RawMessage{value}
	switch {
	case o.takes == anyJSON:
		return []string{string(value)}, nil
	case o.onlyList, o.list && (value[0] == '[' || value[0] == 'n'):
		items = nil
		err = json.Unmarshal(value, &items)
	}
	texts = make([]string, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		switch c := items[i][0]; {
		case o.takes >= orNumber && (c == '-' || c-'0' <= 9), o.takes >= orBool && (c == 't' || c == 'f'):
			texts[i] = string(items[i])
		default:
			err = json.Unmarshal(items[i], &texts[i])
		}
	}
	return texts, err
}
