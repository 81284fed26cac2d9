package wire

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pushd/pushd/protocol"
)

// Kind says how an event's payload stands in JSON.
type Kind uint8

// The kinds of payload.
const (
	KindBinary Kind = iota // as base64
	KindText               // as a string
	KindJSON               // as a JSON value
)

// KindOf returns an event's kind by its content type and payload. JSON must be declared
// and valid. Other payloads are text if they are valid UTF-8 and not declared to be
// binary.
func KindOf(e *protocol.Event) Kind {
	media := mediaType(e.ContentType)
	switch {
	case isJSON(media):
		if validJSON(e.Data) {
			return KindJSON
		}
	case isBinary(media):
		return KindBinary
	}
	if utf8.Valid(e.Data) {
		return KindText
	}
	return KindBinary
}

// CheckEvent returns an *[protocol.Error] unless clients may publish the event. maxData
// is the largest payload in bytes. These rules are for publishers only: stored and restored
// events need not satisfy them.
func CheckEvent(e *protocol.Event, maxData int) error {
	if err := protocol.CheckTopic(e.Topic); err != nil {
		return err
	}
	if protocol.IsSystemTopic(e.Topic) {
		return protocol.Forbidden.Errorf("topic %s is a system topic (its name begins with $); clients may read it, not publish to it", protocol.Quote(e.Topic))
	}
	if len(e.Data) > maxData {
		hint := ""
		if maxData < protocol.MaxEventBytes {
			hint = " (the server's --max-event-bytes)"
		}
		return protocol.PayloadTooLarge.Errorf("the payload has %d bytes, at most %d are allowed%s", len(e.Data), maxData, hint)
	}
	if e.ID != "" {
		if err := checkLabel(e.ID); err != nil {
			return protocol.BadEventID.Errorf("event id %s: %v", protocol.Quote(e.ID), err)
		}
	}
	if err := checkType(e); err != nil {
		return err
	}
	if isJSON(mediaType(e.ContentType)) && !validJSON(e.Data) {
		return errPayloadJSON(e)
	}
	return checkHeaders(e)
}

func checkType(e *protocol.Event) error {
	if e.Type != "" {
		if err := checkLabel(e.Type); err != nil {
			return protocol.BadEventType.Errorf("event type %s: %v", protocol.Quote(e.Type), err)
		}
		if strings.HasPrefix(e.Type, "pushd.") {
			return protocol.BadEventType.Errorf("event type %s: names that begin with pushd. are reserved", protocol.Quote(e.Type))
		}
	}
	plain := plainBytes(e.ContentType) == len(e.ContentType) // true of nearly every event
	if len(e.ContentType) > protocol.MaxContentType || !plain && (strings.ContainsFunc(e.ContentType, unicode.IsControl) || !utf8.ValidString(e.ContentType)) {
		return protocol.BadContentType.Errorf("content type %s: at most %d printable bytes", protocol.Quote(e.ContentType), protocol.MaxContentType)
	}
	return nil
}

func checkHeaders(e *protocol.Event) error {
	if len(e.Headers) > protocol.MaxHeaders {
		return protocol.BadHeader.Errorf("%d headers, at most %d are allowed per event", len(e.Headers), protocol.MaxHeaders)
	}
	total := 0
	for i, h := range e.Headers {
		total += len(h.Name) + len(h.Value)
		if h.Name == "" || len(h.Name) > protocol.MaxHeaderNameBytes || checkLabel(h.Name) != nil {
			return protocol.BadHeader.Errorf("header name %s: 1 to %d printable characters", protocol.Quote(h.Name), protocol.MaxHeaderNameBytes)
		}
		if !utf8.ValidString(h.Value) || strings.ContainsAny(h.Value, "\r\n\x00") {
			return protocol.BadHeader.Errorf("header %s: its value must be UTF-8 without line breaks", protocol.Quote(h.Name))
		}
		if i > 0 && e.Headers[i-1].Name == h.Name {
			return protocol.BadHeader.Errorf("header %s is given twice", protocol.Quote(h.Name))
		}
		if err := checkCloudHeader(h); err != nil {
			return err
		}
	}
	if total > protocol.MaxHeaderBytes {
		return protocol.BadHeader.Errorf("the headers have %d bytes, at most %d are allowed per event", total, protocol.MaxHeaderBytes)
	}
	return nil
}

// checkLabel checks an id or type: 1 to MaxLabelBytes printable characters.
func checkLabel(s string) error {
	if len(s) == 0 || len(s) > protocol.MaxLabelBytes {
		return fmt.Errorf("has %d bytes, 1 to %d are allowed", len(s), protocol.MaxLabelBytes)
	}
	for _, r := range s[plainBytes(s):] {
		if r == utf8.RuneError {
			return errors.New("is not valid UTF-8")
		}
		if !isLabelRune(r) {
			return fmt.Errorf("character %q is not printable", r)
		}
	}
	return nil
}

// isLabelRune allows the spaces and joiners that names and emoji need, and characters newer
// than Go's Unicode tables. It excludes what breaks lines or reorders the surrounding text.
func isLabelRune(r rune) bool {
	switch {
	case r >= '\u2028' && r <= '\u202e', r >= '\u2066' && r <= '\u2069', r == '\ufeff':
		return false
	}
	return !unicode.IsControl(r)
}

// CheckProducer returns an *[protocol.Error] unless the producer has a valid id.
func CheckProducer(p *protocol.Producer) error {
	if err := checkLabel(p.ID); err != nil {
		return protocol.BadRequest.Errorf("producer %s: %v", protocol.Quote(p.ID), err)
	}
	return nil
}
