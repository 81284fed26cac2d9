package webhook

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/matching"
	"github.com/pushd/pushd/protocol"
)

// Test sends one signed request that is no event, whatever state the webhook is in, and returns how that went.
func (d *Dispatcher) Test(ctx context.Context, id string) (protocol.WebhookTest, error) {
	body, err := json.Marshal(map[string]any{"type": "pushd.webhook.test", "webhook": id, "time": d.now().UTC()})
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	return d.sendOnce(ctx, id, func(*catalog.Webhook) (outgoing, error) {
		return outgoing{id: "test_" + rand.Text(), body: body, contentType: "application/json", header: http.Header{"Pushd-Test": {"1"}}}, nil
	})
}

// Resend sends one event of the webhook's topics again, at once and with the same webhook-id, and returns how that
// went. It appears in the attempt log, but does not change the webhook's progress.
func (d *Dispatcher) Resend(ctx context.Context, id string, what protocol.WebhookResend) (protocol.WebhookTest, error) {
	return d.sendOnce(ctx, id, func(w *catalog.Webhook) (outgoing, error) {
		selectors, err := protocol.ParseSelectors(w.Spec.Topics)
		if err != nil {
			return outgoing{}, err
		}
		if !matching.Covers(selectors, what.Topic) {
			return outgoing{}, protocol.BadTopic.Errorf("the webhook does not receive events of topic %q", shorten(what.Topic, 64))
		}
		r, err := d.broker.EventAt(ctx, what.Topic, what.Offset)
		if e, ok := errors.AsType[*protocol.Error](err); ok && (e.Code == protocol.BadRequest || e.Code == protocol.NoSuchTopic) {
			return outgoing{}, e.Code.Errorf("%s; if the event is a dead letter, redeliver it with 'pushctl webhooks redeliver %s' or POST /v1/webhooks/%[2]s/dead-letters/redeliver", e.Detail, id)
		} else if err != nil {
			return outgoing{}, err
		}
		o := outgoingEvent(w.Spec.Format, r)
		o.header["Pushd-Replay"] = []string{"1"}
		return o, nil
	})
}

// sendOnce sends one request to a webhook, whatever state that is in.
func (d *Dispatcher) sendOnce(ctx context.Context, id string, compose func(*catalog.Webhook) (outgoing, error)) (protocol.WebhookTest, error) {
	w, err := d.findToAct(ctx, id)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	key, err := d.key(ctx)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	t, err := newTarget(w, key)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	o, err := compose(w)
	if err != nil {
		return protocol.WebhookTest{}, err
	}
	if err := d.formats.apply(&o, &w.Spec); err != nil {
		return protocol.WebhookTest{Error: err.Error()}, nil
	}
	r := d.send(ctx, http.MethodPost, t, &o)
	d.mu.Lock()
	if e := d.endpoints[id]; e != nil && o.event != nil {
		d.logged += e.log.add(newLogged(o.event, w.Spec.URL, 1, &r), d.logged >= maxAllLogged)
	}
	d.mu.Unlock()
	if r.unconcealed != nil && callerOf(ctx).owner == "" {
		r = *r.unconcealed
	}
	v := protocol.WebhookTest{Delivered: r.verdict == delivered, Error: r.reason, DurationMS: r.took.Milliseconds(), Body: shorten(string(r.body), keptAnswer)}
	if r.status != 0 {
		v.Status = &r.status
	}
	return v, nil
}
