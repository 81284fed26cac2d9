package dispatch

import (
	"context"
	"strings"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
)

// Redeliver delivers a webhook's dead letters again, each with a full series of attempts: those after a start position,
// or without one, all that no redelivery has delivered. The request is replicated when the call returns.
func (r *Dispatcher) Redeliver(ctx context.Context, id, after string) (protocol.Webhook, error) {
	if err := r.redeliver(ctx, webhookRef(id), after); err != nil {
		return protocol.Webhook{}, err
	}
	return r.afterChange(ctx, id)
}

func (d *Dispatcher) redeliver(ctx context.Context, r ref, after string) error {
	w, err := d.findToAct(ctx, r)
	if err != nil {
		return err
	}
	after = strings.TrimSpace(after)
	if err := d.broker.CheckStart([]string{registration.DeadTopic(w)}, after); err != nil {
		return err
	}
	return d.engine.Redeliver(ctx, w, after)
}

// DeadLetters reads a page of a webhook's dead letters. Without a start, it begins with a gap for those that retention
// has removed. An event that has failed again is listed once, by its oldest dead letter. Events whose topic is
// not visible are omitted: the webhook may have had other topics or another owner. Those that a redelivery has covered
// get the header pushd-dead-redelivery: pending, done, failed or unknown.
func (r *Dispatcher) DeadLetters(ctx context.Context, id, after string, limit int, visible func(topic string) bool) (b broker.Batch, err error) {
	w, err := r.find(ctx, webhookRef(id))
	if err != nil {
		return b, err
	}
	return r.engine.DeadLetters(ctx, w, after, limit, visible)
}

// EraseOrphanedDeadLetters deletes the dead letters that a deleted webhook has left. It returns no_such_webhook if there are
// none, or if the webhook exists.
func (r *Dispatcher) EraseOrphanedDeadLetters(ctx context.Context, id string) error {
	current, err := r.current(ctx)
	if err != nil {
		return err
	}
	if current.Webhook(id) != nil || protocol.CheckTopic(protocol.WebhookDeadPrefix+id) != nil {
		return errNoSuchWebhook(id)
	}
	if err := r.broker.DeleteTopic(ctx, protocol.WebhookDeadPrefix+id); protocol.CodeOf(err) != protocol.NoSuchTopic {
		return err
	}
	return errNoSuchWebhook(id)
}

// EraseDeadLetters deletes a webhook's dead letters, including those that a redelivery has not reached.
func (r *Dispatcher) EraseDeadLetters(ctx context.Context, id string) error {
	w, err := r.findToAct(ctx, webhookRef(id))
	if err != nil {
		return err
	}
	return r.deleteDeadLetters(ctx, w)
}

func (d *Dispatcher) deleteDeadLetters(ctx context.Context, w *catalog.Webhook) error {
	return unlessNoSuchTopic(d.broker.DeleteTopic(ctx, registration.DeadTopic(w)))
}

func unlessNoSuchTopic(err error) error {
	if protocol.CodeOf(err) == protocol.NoSuchTopic {
		return nil
	}
	return err
}
