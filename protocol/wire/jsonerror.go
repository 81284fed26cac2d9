package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// CheckJSON returns nil if text is one JSON value in UTF-8. Otherwise the error gives the
// cause and its line and column.
func CheckJSON(text []byte) error {
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return errors.New("it is empty")
	case bytes.HasPrefix(text, []byte("\ufeff")):
		return errors.New("byte order mark (BOM) at line 1, column 1; send UTF-8 without one")
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		return errors.New("it is UTF-16; send UTF-8")
	}
	if err := input.CheckUTF8(text); err != nil {
		return err
	}
	if json.Valid(text) {
		return nil
	}
	err := json.Unmarshal(text, new(struct{}))
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	if !ok {
		return err
	}
	at, cause := len(text), syntax.Error()
	if !strings.HasPrefix(cause, "unexpected end") {
		at = max(0, int(syntax.Offset)-1)
		for at > 0 && !utf8.RuneStart(text[at]) { // from Go 1.27, the offset is at the end of the character
			at--
		}
		cause = cmp.Or(commonMistake(text[:at], text[at:]), cause)
	}
	line, column := input.Position(text, at)
	return fmt.Errorf("%s at line %d, column %d", cause, line, column)
}

// commonMistake names the syntax error at the start of rest, or returns "".
func commonMistake(before, rest []byte) string {
	for _, word := range []string{"NaN", "Infinity", "undefined", "None", "True", "False"} {
		if bytes.HasPrefix(rest, []byte(word)) {
			return word + " is not a JSON value"
		}
	}
	switch r, _ := utf8.DecodeRune(rest); {
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(before), []byte(",")):
		return fmt.Sprintf("trailing comma before %q", r)
	case json.Valid(before):
		return "more text after the JSON value"
	case r == '\'':
		return "single quote instead of a double quote"
	case r >= utf8.RuneSelf: // encoding/json would name only its first byte
		return fmt.Sprintf("invalid character %q", r)
	}
	return ""
}

// errPayloadJSON explains why an event's payload failed validJSON.
func errPayloadJSON(e *protocol.Event) error {
	if err := CheckJSON(e.Data); err != nil {
		return protocol.BadJSON.Errorf("content type is %s, but the payload is not valid JSON: %v", protocol.Quote(e.ContentType), err)
	}
	return protocol.BadJSON.Errorf("the JSON payload is nested %d levels deep, at most %d levels are allowed", nesting(e.Data), maxNesting)
}

// LocateJSONError returns the error of decoding an object into the pointer v, with the name of the member whose type is
// wrong. From Go 1.27, encoding/json omits that name if the error comes from an UnmarshalJSON method.
func LocateJSONError(err error, text []byte, v any) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	target := reflect.TypeOf(v).Elem()
	if !ok || target.Kind() != reflect.Struct {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	for start, _ := d.Token(); start == json.Delim('{') && d.More(); {
		key, _ := d.Token()
		name, _ := key.(string)
		var value json.RawMessage
		if d.Decode(&value) != nil {
			break
		}
		member, _ := json.Marshal(map[string]json.RawMessage{name: value})
		if json.Unmarshal(member, reflect.New(target).Interface()) == nil {
			continue
		}
		if !slices.Contains(strings.Split(strings.ToLower(wrong.Field), "."), strings.ToLower(name)) {
			wrong.Field = strings.TrimSuffix(name+"."+wrong.Field, ".")
		}
		break
	}
	return err
}
