package webpush

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// The event headers that publishers set.
const (
	headerTTL      = "push-ttl"
	headerUrgency  = "push-urgency"
	headerCollapse = "push-collapse"
)

var urgencies = []string{"very-low", "low", "normal", "high"}

// message is what the devices of a topic get for one event.
type message struct {
	topic       string
	offset      uint64
	stored      time.Time
	ttl         time.Duration // from stored
	urgency     string        // "": the push service's default
	collapse    string        // the request's Topic header; "": none
	contentType string
	payload     []byte
}

// messageOf returns the message of an event, or why it cannot be sent.
func messageOf(e *wire.Envelope) (m message, err error) {
	m = message{topic: e.Topic, offset: e.Offset, stored: e.Time, ttl: defaultTTL, contentType: e.ContentType}
	if m.payload, err = e.Payload(); err != nil {
		return m, err
	}
	if len(m.payload) > maxPayload {
		return m, fmt.Errorf("the payload has %d bytes, and Web Push carries at most %d; send a summary and a URL", len(m.payload), maxPayload)
	}
	for name, value := range e.Headers {
		if err := m.applyHeader(strings.ToLower(name), value); err != nil {
			return m, fmt.Errorf("header %s is %s: %w", name, protocol.Quote(value), err)
		}
	}
	return m, nil
}

func (m *message) applyHeader(name, value string) (err error) {
	switch name {
	case headerTTL:
		if m.ttl, err = input.Duration(value); err != nil || m.ttl <= 0 || m.ttl > maxTTL {
			return errors.New("it must be a duration above zero and at most 28d, such as 90s or 2h")
		}
	case headerUrgency:
		if m.urgency = strings.ToLower(input.Trim(value)); !slices.Contains(urgencies, m.urgency) {
			return errors.New("it must be very-low, low, normal or high")
		}
	case headerCollapse:
		if value != "" {
			// RFC 8030 allows 32 characters of base64url, and Apple rejects some shorter lengths. No topic contains a space.
			sum := sha256.Sum256([]byte(m.topic + " " + value))
			m.collapse = encodeBase64(sum[:24])
		}
	}
	return nil
}

// timeLeft returns the rest of the message's TTL. An event's time can be slightly ahead of this node's.
func (m *message) timeLeft(now time.Time) time.Duration {
	return min(m.stored.Add(m.ttl).Sub(now), m.ttl)
}

// checkTTL returns an error if the message has expired.
func (m *message) checkTTL(now time.Time) error {
	if m.timeLeft(now) <= 0 {
		return fmt.Errorf("the event's TTL of %v expired before it could be sent", m.ttl)
	}
	return nil
}
