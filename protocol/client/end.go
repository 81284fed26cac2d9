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

var errNotEnded = errors.New("the server refused an event stream, but its topics have not ended")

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

// endedStream stands in for an event stream that the server refuses with 204. A page confirms that its topics have
// ended, since a proxy may hide the header that says so.
type endedStream struct {
	sub    *Subscription
	polled bool
}

func (*endedStream) close() {}

func (e *endedStream) next(ctx context.Context) (batch, error) {
	if e.polled {
		return batch{}, errNotEnded
	}
	e.polled = true
	b, err := e.sub.readPage(ctx, 0)
	if errors.Is(err, errEmptyPage) {
		return b, ErrEnded
	}
	return b, err
}
