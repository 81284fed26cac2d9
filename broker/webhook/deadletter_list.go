package webhook

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// DeadLetters reads a page of a webhook's dead letters. Without a start, it begins with a gap for those that retention
// has removed. An event that has failed again is listed once, by its oldest dead letter. Events whose topic is
// not visible are omitted: the webhook may have had other topics or another owner. Those that a redelivery has covered
// get the header pushd-dead-redelivery: pending, done, failed or unknown.
func (r Registry) DeadLetters(ctx context.Context, id, after string, limit int, visible func(topic string) bool) (b broker.Batch, err error) {
	w, err := r.find(ctx, id)
	if err != nil {
		return b, err
	}
	if b, err = r.readDeadLetters(ctx, w, cmp.Or(after, "earliest"), limit, true); err != nil {
		return b, err
	}
	info, err := r.broker.Topic(ctx, deadTopicOf(w))
	if protocol.CodeOf(err) == protocol.NoSuchTopic {
		return b, nil
	} else if err != nil {
		return b, err
	}
	removed := info.LastOffset - info.Events
	b.Items = slices.DeleteFunc(b.Items, func(item broker.Item) bool {
		if item.Event == nil {
			return false
		}
		previous := deadNumber(item.Event, "previous") // one that is not earlier was erased
		return !visible(deadHeader(item.Event, "topic")) || previous > removed && previous < item.Event.Offset
	})
	r.markRedelivered(ctx, w.ID, b.Items)
	if after == "" && removed > 0 {
		b.Items = slices.Insert(b.Items, 0, broker.Item{Gap: &protocol.Gap{Topic: info.Topic, Epoch: info.Epoch, From: 1, To: removed, Reason: protocol.GapExpired}})
	}
	return b, nil
}

// EraseOrphanedDeadLetters deletes the dead letters that a deleted webhook has left. It returns no_such_webhook if there are
// none, or if the webhook exists.
func (r Registry) EraseOrphanedDeadLetters(ctx context.Context, id string) error {
	current, err := r.current(ctx)
	if err != nil {
		return err
	}
	if current.Webhook(id) != nil || protocol.CheckTopic(deadTopic+id) != nil {
		return errNoSuchWebhook(id)
	}
	if err := r.broker.DeleteTopic(ctx, deadTopic+id); protocol.CodeOf(err) != protocol.NoSuchTopic {
		return err
	}
	return errNoSuchWebhook(id)
}

// EraseDeadLetters deletes a webhook's dead letters, including those that a redelivery has not reached.
func (r Registry) EraseDeadLetters(ctx context.Context, id string) error {
	w, err := r.findToAct(ctx, id)
	if err != nil {
		return err
	}
	return r.deleteDeadLetters(ctx, w)
}

func (d *Dispatcher) deleteDeadLetters(ctx context.Context, w *catalog.Webhook) error {
	if err := d.broker.DeleteTopic(ctx, deadTopicOf(w)); protocol.CodeOf(err) != protocol.NoSuchTopic {
		return err
	}
	return nil
}

// readDeadLetters reads until it has an item or is at the end.
func (d *Dispatcher) readDeadLetters(ctx context.Context, w *catalog.Webhook, after string, limit int, withGaps bool) (b broker.Batch, err error) {
	selectors, err := protocol.ParseSelectors([]string{deadTopicOf(w)})
	if err != nil {
		return b, err
	}
	start, err := wire.ParseStart(after, d.now())
	if err != nil {
		return b, err
	}
	s, err := d.broker.Subscribe(selectors, start, broker.SubscribeOptions{})
	if err != nil {
		return b, err
	}
	defer s.Close()
	for done := false; !done; {
		if b, err = s.Poll(ctx, limit); !withGaps {
			b.Items = slices.DeleteFunc(b.Items, func(item broker.Item) bool { return item.Event == nil })
		}
		done = err != nil || len(b.Items) > 0 || b.UpToDate || ctx.Err() != nil || s.Arm(func() {})
	}
	return b, err
}

// reportRemovedLetters publishes a gap for the dead letters among removed events, at most once a minute per topic. It
// covers all that were removed so far. d.mu is held.
func (d *Dispatcher) reportRemovedLetters(l *leadership, removed []broker.Place) {
	for _, at := range slices.Backward(removed) {
		e := d.deadOwnerOf(at.Topic)
		if e == nil || time.Since(e.deadRemoved) < time.Minute {
			continue
		}
		e.deadRemoved = time.Now()
		for _, g := range d.broker.Partition(l.partition).Missed(at.Topic, 0, at.Position) {
			d.notifyOnce(e, stateGap, fmt.Sprintf("%s/%d/%d-%d", g.Topic, g.Epoch, g.From, g.To), map[string]any{"gap": g})
		}
	}
}
