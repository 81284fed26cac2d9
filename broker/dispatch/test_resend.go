package dispatch

import (
	"context"
	"errors"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/matching"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
)

// Test sends one signed request that is no event, whatever state the webhook is in, and returns how that went.
func (d *Dispatcher) Test(ctx context.Context, id string) (protocol.WebhookTest, error) {
	return d.sendOnce(ctx, id, func(*catalog.Webhook) (*protocol.Event, error) { return nil, nil })
}

// Resend sends one event of the webhook's topics again, at once and with the same webhook-id, and returns how that
// went. It appears in the attempt log, but does not change the webhook's progress.
func (d *Dispatcher) Resend(ctx context.Context, id string, what protocol.WebhookResend) (protocol.WebhookTest, error) {
	return d.sendOnce(ctx, id, func(w *catalog.Webhook) (*protocol.Event, error) {
		selectors, err := protocol.ParseSelectors(w.Spec.Topics)
		if err != nil {
			return nil, err
		}
		if !matching.Covers(selectors, what.Topic) {
			return nil, protocol.BadTopic.Errorf("the webhook does not receive events of topic %q", sender.Shorten(what.Topic, 64))
		}
		r, err := d.broker.EventAt(ctx, what.Topic, what.Offset)
		if e, ok := errors.AsType[*protocol.Error](err); ok && (e.Code == protocol.BadRequest || e.Code == protocol.NoSuchTopic) {
			return nil, e.Code.Errorf("%s; if the event is a dead letter, redeliver it with 'pushctl webhooks redeliver %s' or POST /v1/webhooks/%[2]s/dead-letters/redeliver", e.Detail, id)
		} else if err != nil {
			return nil, err
		}
		if r.Type == protocol.ErasedType {
			return nil, protocol.EventsGone.Errorf("event %d of topic %s was erased", what.Offset, what.Topic)
		}
		return &r.Event, nil
	})
}

// sendOnce sends one request to a webhook, whatever state that is in.
func (d *Dispatcher) sendOnce(ctx context.Context, id string, compose func(*catalog.Webhook) (*protocol.Event, error)) (protocol.WebhookTest, error) {
	w, err := d.findToAct(ctx, webhookRef(id))
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	key, err := d.key(ctx)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	t, err := sender.NewDestination(w, key)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, sender.Timeout)
	defer cancel()
	event, err := compose(w)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	r, err := d.sender.SendOnce(ctx, t, event)
	if err != nil {
		return protocol.WebhookTest{Error: err.Error()}, nil
	}
	d.engine.NoteRequest(w, event, &r)
	if r.Unconcealed != nil && callerOf(ctx).owner == "" {
		r = *r.Unconcealed
	}
	v := protocol.WebhookTest{Delivered: r.Verdict == sender.Delivered, Error: r.Reason, DurationMS: r.Took.Milliseconds(), Body: r.Response(sender.KeptResponse)}
	if r.Status != 0 {
		v.Status = &r.Status
	}
	if v.Delivered {
		v.Warning = d.stillWaiting(ctx, w)
	}
	return v, nil
}

// stillWaiting says why a webhook's events wait although its endpoint has just accepted a request, "" if they do not.
func (d *Dispatcher) stillWaiting(ctx context.Context, w *catalog.Webhook) string {
	switch state := registration.State(w); state {
	case protocol.WebhookVerifying:
		return "the webhook is verifying, so " + awaitsVerification
	case protocol.WebhookPaused, protocol.WebhookDisabled:
		return "the webhook is " + state + ", so events wait until it is resumed"
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	if v, err := d.inspect(ctx, w); err == nil && v.Lag.Events > 0 && (v.StateReason != "" || d.engine.Report(ctx, w).Failed > 0) {
		return "events still await their retry; resume the webhook to retry them now"
	}
	return ""
}
