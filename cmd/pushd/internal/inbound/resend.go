package inbound

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A partition remembers ids regardless of retention, and providers reuse the id when an operator resends an event.
// So a duplicate of a removed event is published again. It keeps its id, and gets a CloudEvents source that names the
// removed copy. Ids are deduplicated together with that source, so every node recognizes the retries of the resend.

const sourceHeader = wire.CloudHeader + "source"

// store publishes an event, unless a copy of it is retained.
func (s *Service) store(ctx context.Context, to api.Publisher, from *Source, original protocol.Event) (protocol.Published, error) {
	e := original
	for resends := 0; ; resends++ {
		result := to.PublishBatch(ctx, []protocol.Publish{{Event: e}})[0]
		if result.Err != nil || !result.Duplicate {
			return result.Published, result.Err
		}
		if retained, err := s.isRetained(ctx, e.Topic, &result.Published); retained || err != nil {
			return result.Published, err
		}
		replaced := fmt.Sprintf("%d-%d", result.Epoch, result.Offset)
		if resends >= maxResends {
			replaced = rand.Text()
		}
		e = from.resendOf(original, replaced)
	}
}

func (s *Service) isRetained(ctx context.Context, topic string, original *protocol.Published) (bool, error) {
	if s.Topic == nil {
		return true, nil
	}
	info, err := s.Topic(ctx, topic)
	if protocol.CodeOf(err) == protocol.NoSuchTopic {
		return false, nil
	}
	return info.Epoch == original.Epoch && info.FirstOffset <= original.Offset, err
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
