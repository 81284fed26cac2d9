package webpush

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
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

var plainNumber = regexp.MustCompile(`^[0-9]+(\.[0-9]+)?$`)

// message is what the devices of a topic get for one event.
type message struct {
	topic       string
	epoch       uint64 // 0 in a retry of a release before 0.14.0
	offset      uint64
	stored      time.Time
	ttl         time.Duration // from stored; 0: only for a browser that is online
	urgency     string        // "": the push service's default
	collapse    string        // the request's Topic header; "": none
	contentType string
	payload     []byte
}

// messageOf returns the message of an event, or why it cannot be sent.
func messageOf(e *wire.Envelope) (m message, err error) {
	m = message{topic: e.Topic, epoch: e.Epoch, offset: e.Offset, stored: e.Time, ttl: defaultTTL, contentType: e.ContentType}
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
		m.ttl, err = parseTTL(value)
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
	return err
}

// parseTTL reads seconds, as in RFC 8030 §5.2, or a duration. Like a push service, it shortens one that is too long.
func parseTTL(text string) (time.Duration, error) {
	if text = input.Trim(text); plainNumber.MatchString(text) {
		seconds, _ := strconv.ParseFloat(text, 64) // infinity if it is out of range
		return time.Duration(min(seconds, maxTTL.Seconds()) * float64(time.Second)), nil
	}
	ttl, err := input.Duration(text)
	if err != nil || ttl < 0 {
		return 0, errors.New("it must be seconds or a duration, such as 3600 or 2h, and not negative")
	}
	return min(ttl, maxTTL), nil
}

// ttlSeconds returns the request's TTL header. It is 0 only if the publisher has asked for that, because the push service
// then drops the message unless the browser is online.
func (m *message) ttlSeconds(now time.Time) int {
	if m.ttl == 0 {
		return 0
	}
	return max(int(math.Ceil(m.timeLeft(now).Seconds())), 1)
}

// timeLeft returns for how long the message may still be sent. An event's time can be slightly ahead of this node's.
func (m *message) timeLeft(now time.Time) time.Duration {
	lifetime := cmp.Or(m.ttl, zeroTTLGrace)
	return min(m.stored.Add(lifetime).Sub(now), lifetime)
}

// checkTTL returns an error if the message has expired.
func (m *message) checkTTL(now time.Time) error {
	if m.timeLeft(now) <= 0 {
		return fmt.Errorf("the event's TTL of %v expired before it could be sent", m.ttl)
	}
	return nil
}
