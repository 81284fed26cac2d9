// Package post publishes small events that arrive by POST on the event loop, without a
// goroutine per request. It takes only requests that are certain to be valid. All others go
// to the handler in package api, so errors are explained in one place.
package post

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/http1"
	"github.com/pushd/pushd/edge/internal/httpconn"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/session"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Event is the parsed head of a publish. It is immutable.
type Event struct {
	request *http.Request
	publish protocol.Publish // without the data
}

// Publisher collects the events of one turn of a loop and submits them as one batch.
type Publisher struct {
	Hub    *session.Hub
	Loop   *loop.Loop
	Errors httpconn.Responder // responds if the broker rejects an event

	outbox session.Outbox
}

// Parse parses a POST to a topic's events. ok is false if the request needs the handler.
func (b *Publisher) Parse(r *http.Request) (e Event, ok bool) {
	topic, h := r.PathValue("topic"), r.Header
	if topic == "" || protocol.CheckTopic(topic) != nil || strings.HasPrefix(api.MediaOf(h.Get("Content-Type")), "application/cloudevents") {
		return e, false
	}
	p, err := b.Hub.Publishing.ParsePublish(r, topic)
	return Event{r, p}, err == nil
}

// Publish queues an event, and responds when it is stored. It returns false if the event
// is invalid or not permitted.
func (b *Publisher) Publish(c *httpconn.Conn, who *auth.Principal, e *Event, body []byte) bool {
	p := e.publish
	p.Event.Data = bytes.Clone(body)
	switch err := b.Hub.Publishing.Admit(who, &p); {
	case protocol.CodeOf(err) == protocol.TooManyRequests: // the handler would count the event again
		c.CountRequest(e.request, who, "", users.HTTP)
		c.NewRequest(e.request, b.Errors).Refuse(err)
		return true
	case err != nil:
		return false
	}
	c.CountRequest(e.request, who, "", users.HTTP)
	c.Defer() // the broker has its own time limit
	endSpan := b.Hub.Publishing.Trace(e.request, &p.Event)
	b.outbox.Add(p, func(result *broker.Result) {
		if endSpan != nil {
			endSpan(result)
		}
		if c.Active() {
			b.Loop.Guard(c.Raw().ID(), func() { b.respond(c, e, result) })
		}
	})
	return true
}

// Submit publishes the queued events.
func (b *Publisher) Submit() {
	if !b.outbox.Empty() {
		b.outbox.Submit(b.Hub.Running, b.Hub.Publishing.Broker.SubmitEach, func() { b.Loop.Post(b.outbox.Answer) })
	}
}

func (b *Publisher) respond(c *httpconn.Conn, e *Event, result *broker.Result) {
	if result.Err != nil {
		c.NewRequest(e.request, b.Errors).Refuse(result.Err)
		return
	}
	b.Hub.Metrics.Published.Add(1)
	c.Raw().CountEvents(users.Counts{Published: 1})
	last, connection := e.request.Close || b.Hub.IsDraining(), ""
	switch {
	case last:
		connection = "close"
	case e.request.ProtoMinor == 0:
		connection = "keep-alive"
	}
	out := loop.TakeBuffer()
	defer out.Put()
	out.B = appendPublished(out.B, api.PublishedStatus(e.publish.Ack, &result.Published), connection, &result.Published)
	c.RespondBytes(out.B, last)
}

// appendPublished appends the same answer as [api.Publishing.Publish]. It writes the
// headers without a map, which is faster.
func appendPublished(dst []byte, status int, connection string, done *protocol.Published) []byte {
	body := loop.TakeBuffer()
	defer body.Put()
	body.B = append(wire.AppendPublishedObject(body.B, done), '\n')
	dst = append(http1.AppendStatus(dst, status), "Cache-Control: no-store\r\nContent-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n"...)
	if done.Cursor != "" {
		dst = append(append(append(dst, "Pushd-Cursor: "...), done.Cursor...), "\r\n"...)
	}
	if connection != "" {
		dst = append(append(append(dst, "Connection: "...), connection...), "\r\n"...)
	}
	dst = strconv.AppendInt(append(dst, "Content-Length: "...), int64(len(body.B)), 10)
	return append(append(dst, "\r\n\r\n"...), body.B...)
}
