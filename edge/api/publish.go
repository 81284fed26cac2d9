package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// headerPrefix marks request headers that are stored with the event.
const headerPrefix = "Pushd-Header-"

// Publisher stores events, see [broker.Broker].
type Publisher interface {
	PublishBatch(ctx context.Context, list []protocol.Publish) []broker.Result
	Submit(ctx context.Context, list []protocol.Publish, answer func([]broker.Result))
	SubmitEach(ctx context.Context, list []protocol.Publish, answer func([]broker.Result))
	// Restore stores events of a snapshot file with their old offsets and times. All
	// calls for one restore have the same number.
	Restore(ctx context.Context, restore uint64, events []protocol.Event) (protocol.RestoreResult, error)
}

// Publishing has the handlers that store events.
type Publishing struct {
	Broker     Publisher
	Tracer     trace.Tracer // nil: no traces
	EventBytes int          // largest payload
	Published  *atomic.Uint64

	// Memory is charged for decompressed bodies. It may be nil.
	Memory memoryBudget
	// Rejected records a failed event of a batch. It may be nil.
	Rejected interface {
		Record(r *http.Request, topic string, err error)
	}

	inflated atomic.Int64 // bytes of decompressed bodies in use
	ended    atomic.Uint64
}

// Publish answers POST /v1/topics/{topic}/events. The body is the event's payload.
func (a *Publishing) Publish(w http.ResponseWriter, r *http.Request) error {
	topic := r.PathValue("topic")
	if err := protocol.CheckTopic(topic); err != nil {
		return err
	}
	if err := PrincipalOf(r).Require(auth.Publish, topic); err != nil {
		return err
	}
	limit := a.EventBytes
	switch MediaOf(r.Header.Get("Content-Type")) {
	case CloudBatch:
		return a.publishBatch(w, r, topic)
	case cloudStructured:
		limit = limit*4/3 + envelopeRoom
	}
	p, err := parseSingle(r, topic)
	if err != nil {
		return err
	}
	return a.withPayload(w, r, limit, func(body []byte) error {
		if err := a.setPayload(&p.Event, r.Header, body); err != nil {
			return err
		}
		return a.store(w, r, p)
	})
}

// ReadPayload reads a request's body as it was sent, up to the size of an event.
func (a *Publishing) ReadPayload(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	return readBody(w, r, a.EventBytes)
}

// store publishes one event and writes the response.
func (a *Publishing) store(w http.ResponseWriter, r *http.Request, p protocol.Publish) error {
	if err := a.Admit(PrincipalOf(r), &p); err != nil {
		return err
	}
	result := a.publishTraced(r, p)
	if result.Err != nil {
		return result.Err
	}
	a.answerPublish(w, r, p.Ack, &result.Published)
	return nil
}

func (a *Publishing) publishTraced(r *http.Request, p protocol.Publish) broker.Result {
	ctx, span := a.startPublish(r)
	span.carry(&p.Event)
	result := a.Broker.PublishBatch(ctx, []protocol.Publish{p})[0]
	span.end(p.Event.Topic, &result)
	return result
}

// answerPublish answers a publish that has succeeded.
func (a *Publishing) answerPublish(w http.ResponseWriter, r *http.Request, ack protocol.Ack, done *protocol.Published) {
	a.CountPublished(r)
	if done.Cursor != "" {
		w.Header().Set("Pushd-Cursor", done.Cursor)
	}
	w.Header().Set("Cache-Control", "no-store")
	WriteBody(w, PublishedStatus(ack, done), "application/json", append(wire.AppendPublishedObject(nil, done), '\n'))
}

// PublishedStatus returns the status of the answer to a publish.
func PublishedStatus(ack protocol.Ack, done *protocol.Published) int {
	switch {
	case ack == protocol.AckNone:
		return http.StatusAccepted
	case done.Duplicate:
		return http.StatusOK
	}
	return http.StatusCreated
}

// setPayload completes an event with the request's body: its payload, or a CloudEvent in
// structured mode.
func (a *Publishing) setPayload(e *protocol.Event, h http.Header, body []byte) error {
	switch {
	case isCloudBinary(h):
		wire.SetCloudPayload(e, body)
	case MediaOf(h.Get("Content-Type")) == cloudStructured:
		body, err := input.Decode(body)
		if err != nil {
			return protocol.BadJSON.Errorf("the CloudEvent cannot be read: %v", err)
		}
		read, err := a.cloudItem(body, e.Topic, protocol.AckQuorum)
		if err == nil {
			*e, err = mergeCloud(read.Event, e)
		}
		return err
	default:
		e.Data = body
	}
	return nil
}

// ParsePublish reads everything except the payload from a request. It rejects a compressed
// request, whose body is not the payload: [Publishing.Publish] handles those.
func (a *Publishing) ParsePublish(r *http.Request, topic string) (p protocol.Publish, err error) {
	if compressed, err := isGzip(r.Header); err != nil {
		return p, err
	} else if compressed {
		return p, protocol.BadMediaType.Errorf("the body must be decompressed first")
	}
	return parseSingle(r, topic)
}

// parseSingle reads the attributes of a request that publishes one event.
func parseSingle(r *http.Request, topic string) (p protocol.Publish, err error) {
	contentType := r.Header.Get("Content-Type")
	if media := MediaOf(contentType); strings.HasPrefix(media, "application/cloudevents") && media != cloudStructured && media != CloudBatch {
		return p, protocol.BadMediaType.Errorf("CloudEvents must be %s, %s, or have ce- headers; %s is not supported", cloudStructured, CloudBatch, protocol.Quote(media))
	}
	if p, err = parseAttributes(r, topic); err != nil {
		return p, err
	}
	p.Event.ContentType = cmp.Or(p.Event.ContentType, contentType) // the URL wins, because clients such as curl always send the header
	if !isCloudBinary(r.Header) {
		return p, nil
	}
	e, err := cloudBinary(r.Header, p.Event.ContentType)
	if err == nil {
		p.Event, err = mergeCloud(e, &p.Event)
	}
	return p, err
}

func errNoEventID(where string) error {
	return protocol.BadEventID.Errorf("the event id is empty; give 1 to %d printable characters, or omit %s", protocol.MaxLabelBytes, where)
}

// eventID returns the event's id from one of the two headers that may have it.
func eventID(h http.Header) (string, error) {
	id, key := h.Get("Pushd-Event-Id"), h.Get("Idempotency-Key")
	if n := len(key); n >= 2 && key[0] == '"' && key[n-1] == '"' {
		key = key[1 : n-1] // a structured field's string
	}
	if id != "" && key != "" && id != key {
		return "", protocol.BadEventID.Errorf("Pushd-Event-Id is %s but Idempotency-Key is %s; send only one of them", protocol.Quote(id), protocol.Quote(key))
	}
	if id == "" {
		id = key
	}
	if id == "" && (h["Pushd-Event-Id"] != nil || h["Idempotency-Key"] != nil) {
		return "", errNoEventID("the header")
	}
	return id, nil
}

// keptHeaders returns the request headers that are stored with the event.
func keptHeaders(h http.Header) []protocol.Header {
	var kept []protocol.Header
	for name, values := range h {
		switch suffix, ok := strings.CutPrefix(name, headerPrefix); {
		case ok:
			kept = append(kept, protocol.Header{Name: strings.ToLower(suffix), Value: strings.Join(values, ", ")})
		case name == "Traceparent" && h[headerPrefix+"Traceparent"] == nil:
			kept = append(kept, protocol.Header{Name: "traceparent", Value: values[0]})
		}
	}
	if state := h["Tracestate"]; state != nil && h["Traceparent"] != nil && h[headerPrefix+"Tracestate"] == nil {
		if trace := (protocol.Header{Name: "tracestate", Value: strings.Join(state, ",")}); !isExcessTrace(kept, trace) {
			kept = append(kept, trace)
		}
	}
	slices.SortFunc(kept, func(a, b protocol.Header) int { return strings.Compare(a.Name, b.Name) })
	return kept
}

// ParseAck parses an acknowledgement level: quorum, which is the default, or none.
func ParseAck(s string) (protocol.Ack, error) { return wire.ParseAck(s) }

// parseProducer reads the headers of a publisher that numbers its events:
// Pushd-Producer, Pushd-Producer-Epoch (default 0) and Pushd-Producer-Seq. It returns
// nil if there is no Pushd-Producer.
func parseProducer(h http.Header, ack protocol.Ack) (*protocol.Producer, error) {
	p := &protocol.Producer{ID: h.Get("Pushd-Producer")}
	seq := h.Get("Pushd-Producer-Seq")
	if h["Pushd-Producer"] == nil {
		if seq != "" || h.Get("Pushd-Producer-Epoch") != "" {
			return nil, protocol.BadRequest.Errorf("Pushd-Producer is missing, but there is an epoch or a sequence number")
		}
		return nil, nil
	}
	if ack == protocol.AckNone {
		return nil, protocol.BadRequest.Errorf("Pushd-Producer requires a stored event; remove Pushd-Ack: none")
	}
	if seq == "" {
		return nil, protocol.BadRequest.Errorf("Pushd-Producer-Seq is missing: send the producer's sequence number, which starts at 0")
	}
	for name, to := range map[string]*uint64{"Pushd-Producer-Epoch": &p.Epoch, "Pushd-Producer-Seq": &p.Seq} {
		text := h.Get(name)
		if text == "" {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 62)
		if err != nil || text[0] == '+' {
			return nil, protocol.BadRequest.Errorf("%s %s: must be a number from 0", name, protocol.Quote(text))
		}
		*to = n
	}
	return p, wire.CheckProducer(p)
}

// CountPublished counts an event that was accepted, for the node and for the request's user.
func (a *Publishing) CountPublished(r *http.Request) {
	a.Published.Add(1)
	users.CountPublished(r.Context(), 1)
}
