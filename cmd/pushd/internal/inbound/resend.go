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
func (s *Service) store(ctx context.Context, to api.Publisher, from *Source, e protocol.Event) (protocol.Published, error) {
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
		e.Headers = withSource(e.Headers, "/v1/sources/"+from.Name+"?replaces="+replaced)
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

// withSource returns sorted headers with a source. If there is no room for it, it displaces the last of them.
func withSource(headers []protocol.Header, source string) []protocol.Header {
	headers = slices.DeleteFunc(slices.Clone(headers), func(h protocol.Header) bool { return h.Name == sourceHeader })
	headers = append(headers[:min(len(headers), protocol.MaxHeaders-1)], protocol.Header{Name: sourceHeader, Value: source})
	slices.SortFunc(headers, func(a, b protocol.Header) int { return strings.Compare(a.Name, b.Name) })
	return headers
}
