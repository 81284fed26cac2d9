package webpush

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/broker/dispatch"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// The headers of an event in a retry topic, besides push-ttl and push-urgency. Later releases must read them.
// The broker finds the retries of a removed event by its topic, epoch and offset.
const (
	headerDevice    = "push-device"
	headerTopic     = "push-topic"
	headerEpoch     = "push-epoch"
	headerOffset    = "push-offset"
	headerTime      = "push-time"          // when the original was stored
	headerHash      = "push-collapse-hash" // the request's Topic header
	headerResult    = "push-result"        // of the attempt before
	headerError     = "push-error"
	headerNotBefore = "push-not-before"
)

// pending is a message that one device has not received yet.
type pending struct {
	message
	device    string
	result    result // refused, failed or deferred
	failure   string
	notBefore time.Time // zero: at once
}

// enqueue stores a message for another attempt, unless its event was removed during this one.
func (s *Service) enqueue(j *job, d *device, m *message, a attempt) error {
	if s.wasRemoved(j, m) {
		return nil
	}
	p := pending{message: *m, device: d.ID, result: a.result, failure: a.failure}
	delay := a.retryAfter
	if delay == 0 && a.result == failed {
		first := dispatch.Backoff(1)
		delay = first*4/5 + rand.N(first*2/5)
	}
	if delay > 0 {
		p.notBefore = s.o.Now().Add(delay)
	}
	// The id is that of the lease. One of the event would let deduplication discard the retry of a replay or a redelivery.
	id := sha256.Sum256([]byte(j.event.Receipt + " " + d.ID))
	publish := protocol.Publish{Event: p.event()}
	publish.Event.ID, publish.Event.Topic = encodeBase64(id[:18]), retryTopicOf(d.Device)
	ctx, cancel := context.WithTimeout(j.settling, settleTimeout)
	defer cancel()
	return persist(ctx, func() error {
		if err := s.prepareRetries(ctx); err != nil {
			return err
		}
		_, err := s.o.Broker.Publish(ctx, &publish)
		return err
	})
}

// retryTopicOf returns one of the 16 retry topics of a device's service, since a topic with many waiting events holds up its
// later ones. It leaves out the brackets of an IPv6 address, which a topic cannot have.
func retryTopicOf(d protocol.Device) string {
	service := strings.Replace(strings.TrimPrefix(d.Service, "["), "]", "", 1)
	return fmt.Sprintf("%s%s.%x", protocol.WebPushRetryPrefix, service, sha256.Sum256([]byte(d.ID))[0]%retryShards)
}

// event returns the event that stores p, without a topic and an id. Its payload is the original's.
func (p *pending) event() protocol.Event {
	e := protocol.Event{ContentType: p.contentType, Data: p.payload}
	for _, h := range []protocol.Header{ // sorted by name
		{Name: headerHash, Value: p.collapse},
		{Name: headerDevice, Value: p.device},
		{Name: headerEpoch, Value: formatEpoch(p.epoch)},
		{Name: headerError, Value: p.failure},
		{Name: headerNotBefore, Value: formatTime(p.notBefore)},
		{Name: headerOffset, Value: strconv.FormatUint(p.offset, 10)},
		{Name: headerResult, Value: string(p.result)},
		{Name: headerTime, Value: formatTime(p.stored)},
		{Name: headerTopic, Value: p.topic},
		{Name: headerTTL, Value: p.ttl.String()},
		{Name: headerUrgency, Value: p.urgency},
	} {
		if h.Value != "" {
			e.Headers = append(e.Headers, h)
		}
	}
	return e
}

func formatEpoch(epoch uint64) string {
	if epoch == 0 {
		return ""
	}
	return strconv.FormatUint(epoch, 10)
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// pendingOf reads an event of a retry topic.
func pendingOf(e *wire.Envelope) (p pending, err error) {
	if p.message, err = messageOf(e); err != nil {
		return p, err
	}
	h := e.Headers
	p.topic, p.collapse, p.device, p.result, p.failure = h[headerTopic], h[headerHash], h[headerDevice], result(h[headerResult]), h[headerError]
	p.epoch, _ = strconv.ParseUint(h[headerEpoch], 10, 64)            // zero without the header
	p.offset, _ = strconv.ParseUint(h[headerOffset], 10, 64)          // zero without the header
	p.notBefore, _ = time.Parse(time.RFC3339Nano, h[headerNotBefore]) // zero without the header
	p.stored, err = time.Parse(time.RFC3339Nano, h[headerTime])
	if err != nil || p.device == "" || protocol.CheckTopic(p.topic) != nil || !strings.HasPrefix(e.Topic, protocol.WebPushRetryPrefix) {
		return p, errors.New("this event is not a Web Push retry")
	}
	return p, nil
}

// retry makes another attempt for one device.
func (s *Service) retry(j *job) verdict {
	p, err := pendingOf(&j.event.Envelope)
	if err != nil {
		return deadLetter(err)
	}
	removal, err := s.o.Broker.RemovalOf(j.starting, p.topic, p.epoch, p.offset) // the retry may not be erased yet
	if err != nil && !p.standsForFailure(j.event, s.o.Now()) {
		return j.unfinished("look for an erasure or a deletion", err)
	}
	if removal.Erased || removal.Deleted {
		return verdict{}
	}
	v := s.retryPending(j, &p)
	if isLast := v.dead || v.failure != "" && j.event.Attempt >= j.event.MaxAttempts; isLast && s.wasRemoved(j, &p.message) {
		return verdict{} // it gets no dead letter
	}
	if v.failure != "" {
		v.failure = fmt.Sprintf("device %s of topic %s: %s", p.device, p.topic, v.failure)
		if left := p.timeLeft(s.o.Now()); left < cmp.Or(v.delay, dispatch.Backoff(j.event.Attempt)) {
			v.delay = max(left, time.Millisecond) // then it is dead-lettered
		}
	}
	return v
}

// wasRemoved reports whether a message's event is known to be erased or deleted. It precedes the storing of a copy.
func (s *Service) wasRemoved(j *job, m *message) bool {
	ctx, cancel := context.WithTimeout(j.settling, otherPatience)
	defer cancel()
	removal, _ := s.o.Broker.RemovalOf(ctx, m.topic, m.epoch, m.offset) // in doubt, the message must not be lost
	return removal.Erased || removal.Deleted
}

// standsForFailure reports whether a lease only repeats the failure that p records. The retry is published without a
// delay, so its first lease counts that attempt and waits for the rest of the backoff.
func (p *pending) standsForFailure(e *wire.LeasedEnvelope, now time.Time) bool {
	return e.Attempt == 1 && (p.notBefore.After(now) || p.result == failed && e.MaxAttempts > 1)
}

func (s *Service) retryPending(j *job, p *pending) verdict {
	if now := s.o.Now(); p.standsForFailure(j.event, now) {
		return verdict{failure: cmp.Or(p.failure, string(p.result)), delay: max(p.notBefore.Sub(now), time.Millisecond)}
	}
	d, err := s.lookUp(j.starting, p.device, &p.message)
	if err != nil {
		return j.unfinished("read the devices", err)
	}
	if d == nil {
		return verdict{}
	}
	if err := p.checkTTL(s.o.Now()); err != nil && p.failure != "" {
		return deadLetter(fmt.Errorf("%w; the first failure: %s", err, p.failure))
	} else if err != nil {
		return deadLetter(err)
	}
	switch a := s.send(j, d, &p.message, false); {
	case a.result == deferred:
		return verdict{release: true}
	case a.result == failed:
		return verdict{failure: a.failure, delay: a.retryAfter}
	case a.result == refused && p.result == refused:
		return verdict{failure: a.failure, dead: true}
	case a.result == refused: // a new event remembers it, so that the next refusal is known to be a repetition
		if err := s.enqueue(j, d, &p.message, a); err != nil {
			return j.unfinished("store a retry", err)
		}
	}
	return verdict{}
}
