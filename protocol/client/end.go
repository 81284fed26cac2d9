package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/pushd/pushd/protocol"
)

// ErrTopicEnded means that a subscription has passed the end of all its topics. Like
// io.EOF, it reports completion. It wraps [ErrEnded].
var ErrTopicEnded = fmt.Errorf("%w: all of its topics have ended", ErrEnded)

// End ends a topic with an optional payload. See [Client.EndEvent].
func (c *Client) End(ctx context.Context, topic string, data []byte) (protocol.Published, error) {
	return c.EndEvent(ctx, Event{Topic: topic, Data: data}, PublishOptions{})
}

// EndEvent stores the final event of a topic, of type [protocol.EndType]. Subscriptions
// finish after it, and later publishes fail with topic_ended. It uses the event's Topic,
// Data, ContentType and Headers, and needs the permission end. If the topic has ended
// already, the result is a duplicate.
func (c *Client) EndEvent(ctx context.Context, event Event, o PublishOptions) (result protocol.Published, err error) {
	if event.isScheduled() {
		return result, protocol.BadRequest.Errorf("the end of a topic cannot be scheduled; omit Delay, PublishAt and ScheduleKey")
	}
	event.Type = ""
	if err := event.check(); err != nil {
		return result, err
	}
	q := url.Values{}
	for name, value := range event.Headers {
		q.Set("header."+name, value)
	}
	path := "/v1/topics/" + url.PathEscape(event.Topic) + "/end?" + q.Encode()
	return retryJSON[protocol.Published](ctx, c, request{method: http.MethodPost, path: path, header: o.header(event.ContentType), body: event.Data})
}

// exhaustedStream stands in for an event stream that the server refuses with 204, because
// its topics have ended or, on an older server, are deleted. It polls until they have events.
type exhaustedStream struct {
	sub     *Subscription
	polled  bool
	revived bool
}

func (*exhaustedStream) close() {}

func (e *exhaustedStream) next(ctx context.Context) (batch, error) {
	s := e.sub
	if e.revived {
		return batch{}, errReconnect
	}
	wait := min(s.client.options.PingInterval, longestPoll)
	if !e.polled {
		wait = 0
	}
	b, err := s.readPage(ctx, wait)
	if errors.Is(err, errEmptyPage) {
		return b, ErrEnded
	} else if err != nil {
		return b, err
	}
	e.polled, e.revived = true, len(b.messages) > 0
	if s.proven && !s.deleted && !b.ended {
		var notices []message
		for _, topic := range s.options.Topics {
			notices = append(notices, message{gap: &protocol.Gap{Topic: topic, Reason: protocol.GapDeleted}})
		}
		b.messages = append(notices, b.messages...)
	}
	s.deleted = !e.revived
	return b, nil
}
