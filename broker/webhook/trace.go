package webhook

import (
	"context"
	"net/http"
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/pushd/pushd/broker"
)

// startSpan begins the span of an attempt, as a child of the event's trace, and puts it into the request. If there is
// no tracer or the span is not sampled, the request keeps the event's trace context: a span that nobody records would
// cut the receiver's spans off.
func (d *Dispatcher) startSpan(ctx context.Context, h http.Header) trace.Span {
	if d.options.Tracer == nil {
		return nil
	}
	carrier := propagation.HeaderCarrier(h)
	ctx = propagation.TraceContext{}.Extract(ctx, carrier)
	ctx, span := d.options.Tracer.Start(ctx, "webhook attempt", trace.WithSpanKind(trace.SpanKindClient))
	if span.SpanContext().IsSampled() {
		propagation.TraceContext{}.Inject(ctx, carrier)
	}
	return span
}

// endSpan ends the span of an attempt, which may be nil.
func endSpan(span trace.Span, j job, record *broker.Record, r *result) {
	if span == nil {
		return
	}
	defer span.End()
	if !span.IsRecording() {
		return
	}
	span.SetAttributes(
		attribute.String("messaging.system", "pushd"),
		attribute.String("messaging.operation.name", "deliver"),
		attribute.String("messaging.operation.type", "process"),
		attribute.String("messaging.destination.subscription.name", j.to.hook.ID),
		attribute.String("messaging.destination.name", record.Topic),
		attribute.String("messaging.message.id", record.ID),
		attribute.Int64("pushd.offset", int64(record.Offset)),
		attribute.Int("pushd.attempt", j.attempt),
		attribute.String("server.address", j.to.url.Hostname()),
	)
	if r.status != 0 {
		span.SetAttributes(attribute.Int("http.response.status_code", r.status))
	}
	if r.verdict != delivered {
		span.SetAttributes(attribute.String("error.type", errorType(r)))
		span.SetStatus(codes.Error, r.reason)
	}
}

// errorType classifies a failed attempt. Unlike its reason, the result has few values.
func errorType(r *result) string {
	switch {
	case r.status != 0:
		return strconv.Itoa(r.status)
	case r.blocked:
		return "address_not_allowed"
	case r.verdict == canceled:
		return "canceled"
	}
	return "no_response"
}
