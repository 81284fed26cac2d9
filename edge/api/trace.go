package api

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
)

// traceParent is the W3C Trace Context header of requests and events.
const traceParent = "traceparent"

// publishSpan is the trace span of a publish request. Its zero value does nothing.
type publishSpan struct {
	span trace.Span // nil: tracing is off
	of   string     // traceparent of the request
	made string     // traceparent of the span; "" if it is not sampled
}

// startPublish starts a span. Its parent is the request's span.
func (a *Publishing) startPublish(r *http.Request) (context.Context, publishSpan) {
	if a.Tracer == nil {
		return r.Context(), publishSpan{}
	}
	ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
	ctx, span := a.Tracer.Start(ctx, "publish", trace.WithSpanKind(trace.SpanKindProducer))
	p := publishSpan{span: span, of: r.Header.Get(traceParent)}
	if span.SpanContext().IsSampled() {
		carrier := propagation.MapCarrier{}
		propagation.TraceContext{}.Inject(ctx, carrier)
		p.made = carrier[traceParent]
	}
	return ctx, p
}

// Trace starts the span of a request that publishes one event without the handler. It returns
// the function that ends the span, or nil if there is nothing to record.
func (a *Publishing) Trace(r *http.Request, e *protocol.Event) (end func(*broker.Result)) {
	_, p := a.startPublish(r)
	if p.span == nil || !p.span.IsRecording() {
		return nil
	}
	e.Headers = slices.Clone(e.Headers) // requests with the same head share them
	p.carry(e)
	topic := e.Topic
	return func(result *broker.Result) { p.end(topic, result) }
}

// carry stores the span's traceparent with an event, so that deliveries belong to the
// same trace. It keeps a traceparent that the publisher has set for the event.
func (p publishSpan) carry(e *protocol.Event) {
	if p.made == "" {
		return
	}
	i, size := -1, len(traceParent)+len(p.made)
	for n, h := range e.Headers {
		if strings.EqualFold(h.Name, traceParent) {
			i = n
			continue
		}
		size += len(h.Name) + len(h.Value)
	}
	switch {
	case size > protocol.MaxHeaderBytes:
	case i >= 0 && e.Headers[i].Value == p.of:
		e.Headers[i].Value = p.made
	case i < 0 && len(e.Headers) < protocol.MaxHeaders:
		at, _ := slices.BinarySearchFunc(e.Headers, traceParent, func(h protocol.Header, name string) int { return strings.Compare(h.Name, name) })
		e.Headers = slices.Insert(e.Headers, at, protocol.Header{Name: traceParent, Value: p.made})
	}
}

// end ends the span of one event.
func (p publishSpan) end(topic string, r *broker.Result) {
	if p.span == nil {
		return
	}
	defer p.span.End()
	if !p.span.IsRecording() {
		return
	}
	p.describe(attribute.String("messaging.destination.name", topic))
	if r.Err != nil {
		p.fail(r.Err)
		return
	}
	position := attribute.Int64("pushd.offset", int64(r.Published.Offset))
	if r.ScheduleKey != "" {
		position = attribute.String("pushd.due", r.Due.UTC().Format(time.RFC3339Nano))
	}
	p.span.SetAttributes(attribute.String("messaging.message.id", r.Published.ID), position, attribute.Bool("pushd.duplicate", r.Published.Duplicate))
}

// endBatch ends the span of a batch. The span has failed if any event has.
func (p publishSpan) endBatch(results []broker.Result) {
	if p.span == nil {
		return
	}
	defer p.span.End()
	if !p.span.IsRecording() {
		return
	}
	p.describe(attribute.Int("messaging.batch.message_count", len(results)))
	failed := 0
	for i := range results {
		if err := results[i].Err; err != nil {
			failed++
			p.fail(err)
		}
	}
	p.span.SetAttributes(attribute.Int("pushd.failed", failed))
}

// describe sets the attributes of every publish, and the one that says what was published.
func (p publishSpan) describe(what attribute.KeyValue) {
	p.span.SetAttributes(
		attribute.String("messaging.system", "pushd"),
		attribute.String("messaging.operation.name", "publish"),
		attribute.String("messaging.operation.type", "send"),
		what,
	)
}

func (p publishSpan) fail(err error) {
	e := ErrorOf(err)
	p.span.SetAttributes(attribute.String("error.type", string(e.Code)))
	p.span.SetStatus(codes.Error, e.Error())
}
