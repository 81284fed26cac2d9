package inbound

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A partition remembers ids regardless of retention, and providers reuse the id when an operator resends an event.
// So a duplicate of a removed event is published again. It keeps its id, and gets a CloudEvents source that names the
// removed copy. Ids are deduplicated together with that source, so every node recognizes the retries of the resend.
//
// An id that is only a header may also repeat with another body. That event gets an id of its own, which includes the
// body's hash, because handlers deduplicate by id.

const sourceHeader = wire.CloudHeader + "source"

// A match says how a duplicate relates to the event that has its id.
type match int

const (
	sameEvent match = iota
	removedEvent
	otherBody
)

// store publishes an event, unless a copy of it is retained. uniqueID says that its id determines its body.
func (s *Service) store(ctx context.Context, to api.Publisher, from *Source, original protocol.Event, uniqueID bool) (protocol.Published, error) {
	e := original
	for resends := 0; ; resends++ {
		result := to.PublishBatch(ctx, []protocol.Publish{{Event: e}})[0]
		if result.Err != nil || !result.Duplicate {
			return result.Published, result.Err
		}
		found, err := s.compare(ctx, &e, &result.Published, uniqueID)
		if err == nil && found == removedEvent && !uniqueID && resends == 0 {
			found, err = matchRemoved(ctx, to, from.withBodyInID(original))
		}
		switch {
		case err != nil || found == sameEvent:
			return result.Published, err
		case found == otherBody:
			return s.store(ctx, to, from, from.withBodyInID(original), true)
		}
		replaced := fmt.Sprintf("%d-%d", result.Epoch, result.Offset)
		if resends >= maxResends {
			replaced = rand.Text()
		}
		e = from.resendOf(original, replaced)
	}
}

// compare matches an event with the earlier one that has its id.
func (s *Service) compare(ctx context.Context, e *protocol.Event, earlier *protocol.Published, uniqueID bool) (match, error) {
	var unread error
	if !uniqueID {
		stored, err := s.EventAt(ctx, e.Topic, earlier.Offset)
		if err == nil {
			return matchStored(e, &stored.Event, earlier.Epoch, time.Now()), nil
		}
		unread = protocol.Overloaded.Errorf("the earlier event with this id cannot be read, so deliver this one again: %v", err)
	}
	info, err := s.Topic(ctx, e.Topic)
	switch {
	case protocol.CodeOf(err) == protocol.NoSuchTopic:
		return removedEvent, nil
	case err == nil && (info.Epoch != earlier.Epoch || info.FirstOffset > earlier.Offset):
		return removedEvent, nil
	}
	return sameEvent, cmp.Or(err, unread)
}

// matchStored is [Service.compare] for an event that was read at the earlier one's offset. An erased event has no body
// to compare. It matches any body, but only for erasedRetries: a quiet partition remembers its id indefinitely, and a
// provider that always sends this id would lose all its events.
func matchStored(e, stored *protocol.Event, epoch uint64, now time.Time) match {
	switch {
	case stored.Epoch != epoch:
		return removedEvent
	case stored.Type == protocol.ErasedType && now.Sub(time.Unix(0, stored.Time)) < erasedRetries:
		return sameEvent
	case bytes.Equal(stored.Data, e.Data):
		return sameEvent
	}
	return otherBody
}

// matchRemoved tells a resend of a removed event from a retry of another body, whose own id the partition remembers. It
// asks with a publish that cannot be stored: ids are looked up before the expected offset and the topic's state.
func matchRemoved(ctx context.Context, to api.Publisher, withBodyInID protocol.Event) (match, error) {
	question := protocol.Publish{Event: protocol.Event{Topic: withBodyInID.Topic, ID: withBodyInID.ID}, IfMatch: new(uint64(math.MaxInt64))}
	err := to.PublishBatch(ctx, []protocol.Publish{question})[0].Err
	if code := protocol.CodeOf(err); code == protocol.OffsetMismatch || code == protocol.BacklogFull || code == protocol.TopicEnded {
		return removedEvent, nil
	}
	return otherBody, err
}

// withBodyInID returns the event with the hash of its body appended to its id.
func (s *Source) withBodyInID(e protocol.Event) protocol.Event {
	sum := sha256.Sum256(e.Data)
	e.ID = s.eventID(fmt.Sprintf("%s/%x", strings.TrimPrefix(e.ID, s.Name+"/"), sum[:bodyHashBytes]))
	return e
}

// resendOf returns the copy of an event that replaces a removed one. If the event's headers leave no room for the source,
// the id names the removed copy instead.
func (s *Source) resendOf(original protocol.Event, replaced string) protocol.Event {
	e, query := original, "?replaces="+replaced
	e.Headers = append(slices.Clone(e.Headers), protocol.Header{Name: sourceHeader, Value: "/v1/sources/" + s.Name + query})
	slices.SortFunc(e.Headers, func(a, b protocol.Header) int { return strings.Compare(a.Name, b.Name) })
	if wire.CheckEvent(&protocol.Event{Topic: e.Topic, Headers: e.Headers}, 0) != nil {
		e.Headers, e.ID = original.Headers, s.eventID(strings.TrimPrefix(e.ID, s.Name+"/")+query)
	}
	return e
}
