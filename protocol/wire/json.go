package wire

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
)

// AppendEnvelope appends the event's JSON envelope without its end. The same bytes serve
// all readers; [AppendEnvelopeEnd] appends the cursor, which differs.
func AppendEnvelope(dst []byte, e *protocol.Event) []byte {
	dst = append(dst, `{"topic":`...)
	dst = AppendString(dst, e.Topic)
	if e.Offset != 0 {
		dst = append(dst, `,"offset":`...)
		dst = strconv.AppendUint(dst, e.Offset, 10)
		dst = append(dst, `,"epoch":`...)
		dst = strconv.AppendUint(dst, e.Epoch, 10)
	}
	dst = append(dst, `,"id":`...)
	dst = AppendString(dst, e.ID)
	dst = append(dst, `,"time":"`...)
	dst = AppendTime(dst, e.Time)
	return appendContent(append(dst, '"'), e)
}

// appendContent appends the fields of an envelope that follow its time.
func appendContent(dst []byte, e *protocol.Event) []byte {
	if e.Type != "" {
		dst = append(dst, `,"type":`...)
		dst = AppendString(dst, e.Type)
	}
	if e.Sender != "" {
		dst = AppendString(append(dst, `,"sender":`...), e.Sender)
	}
	if e.End {
		dst = append(dst, `,"end":true`...)
	}
	if e.ContentType != "" {
		dst = append(dst, `,"content_type":`...)
		dst = AppendString(dst, e.ContentType)
	}
	if len(e.Headers) > 0 {
		dst = appendHeaders(dst, e.Headers)
	}
	return AppendData(dst, e)
}

// AppendEnvelopeEnd appends the reader's cursor and the closing brace to an envelope.
// cursor is "" if the event is not stored.
func AppendEnvelopeEnd(dst []byte, cursor string) []byte {
	if cursor != "" {
		dst = append(dst, `,"cursor":`...)
		dst = AppendString(dst, cursor)
	}
	return append(dst, '}')
}

func appendHeaders(dst []byte, headers []protocol.Header) []byte {
	dst = append(dst, `,"headers":{`...)
	for i, h := range headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendString(dst, h.Name)
		dst = append(dst, ':')
		dst = AppendString(dst, h.Value)
	}
	return append(dst, '}')
}

// AppendData appends the payload as a further field of an object: data or data_base64.
func AppendData(dst []byte, e *protocol.Event) []byte {
	switch KindOf(e) {
	case KindJSON:
		dst = append(dst, `,"data":`...)
		return appendCompact(dst, e.Data)
	case KindText:
		if isJSON(mediaType(e.ContentType)) {
			break // stored JSON that is too deep to embed: subscribers would take the string for the JSON value
		}
		dst = append(dst, `,"data":`...)
		return AppendString(dst, string(e.Data))
	}
	return appendBase64Data(dst, e.Data)
}

func appendBase64Data(dst, data []byte) []byte {
	dst = append(dst, `,"data_base64":"`...)
	dst = base64.StdEncoding.AppendEncode(dst, data)
	return append(dst, '"')
}

// appendCompact appends a JSON value without line breaks, as an envelope must be one
// line.
func appendCompact(dst, value []byte) []byte {
	if bytes.IndexByte(value, '\n') < 0 && bytes.IndexByte(value, '\r') < 0 {
		return append(dst, bytes.TrimSpace(value)...)
	}
	buf := bytes.NewBuffer(dst)
	if err := json.Compact(buf, value); err != nil {
		panic("wire: compact valid JSON: " + err.Error())
	}
	return buf.Bytes()
}

// AppendString appends s as a JSON string (RFC 8259 §7). Bytes that are not UTF-8
// become U+FFFD.
func AppendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := plainBytes(s); i < len(s); {
		c := s[i]
		if c >= utf8.RuneSelf {
			r, n := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && n == 1 {
				dst = append(append(dst, s[start:i]...), "\uFFFD"...)
				start = i + 1
			}
			i += n
			continue
		}
		if c < ' ' || c == '"' || c == '\\' || c == 0x7f {
			dst = append(dst, s[start:i]...)
			dst = appendEscape(dst, c)
			start = i + 1
		}
		i += 1 + plainBytes(s[i+1:])
	}
	return append(append(dst, s[start:]...), '"')
}

func appendEscape(dst []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	}
	return append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}

// DescribeJSONError says what is wrong with a client's JSON, without Go's types.
func DescribeJSONError(err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if e.Field == "" {
			return "it is of type " + e.Value
		}
		return e.Field + " is of type " + e.Value
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
