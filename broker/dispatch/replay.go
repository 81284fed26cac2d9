package dispatch

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// Replay redelivers events from a start position, with the same webhook-ids. It never cancels another replay. In
// parallel mode, up to 8 replays run alongside new events. In ordered mode the webhook itself rewinds and skips nothing.
func (d *Dispatcher) Replay(ctx context.Context, id, after string) (protocol.Webhook, error) {
	if err := d.replay(ctx, webhookRef(id), after); err != nil {
		return protocol.Webhook{}, err
	}
	return d.afterChange(ctx, id)
}

func (d *Dispatcher) replay(ctx context.Context, of ref, after string) error {
	if strings.TrimSpace(after) == "" {
		return protocol.BadRequest.Errorf(`after: a start position is required: "earliest", a cursor, "-100", "@2026-01-02T15:04:05Z" or "@24h"`)
	}
	var r replay
	for try := range changeTries {
		r = replay{d: d, of: of, after: after}
		if started, err := r.start(ctx); started || err != nil {
			return err
		}
		if !sleep.For(ctx, rand.N(replayPause<<try)) {
			return ctx.Err()
		}
	}
	return errContended(r.hook)
}

// replay is one attempt to start a replay.
type replay struct {
	d     *Dispatcher
	of    ref
	after string

	hook  *catalog.Webhook // with the reserved epoch
	query broker.ConsumerQuery
	slots uint64 // epochs that differ by a multiple of this use the same consumer
}

// start reserves an epoch in the catalog, has the partitions' leaders write the consumers, and raises the revision so
// that they load them. It returns false if a concurrent replay may have overwritten the consumers.
func (r *replay) start(ctx context.Context) (started bool, err error) {
	if err := r.d.change(ctx, r.of, func(w *catalog.Webhook) error { return r.reserve(ctx, w) }); err != nil {
		return false, err
	}
	begun := r.d.begin(ctx, r.hook, r.query) // after a failure, the partitions that succeeded still have to load it
	err = r.d.change(withoutCaller(ctx), r.of, func(w *catalog.Webhook) error {
		started = w.Epoch-r.hook.Epoch < r.slots
		return nil
	})
	if begun != nil {
		return false, begun
	}
	return started, err
}

// reserve raises the webhook's epoch to the next one whose slot is free.
func (r *replay) reserve(ctx context.Context, w *catalog.Webhook) error {
	if err := r.d.broker.CheckStart(w.Spec.Topics, r.after); err != nil {
		return err
	}
	r.hook, r.slots = w, 1
	if w.Spec.Ordering == registration.Ordered {
		w.Epoch++
		r.query = broker.ConsumerQuery{ID: w.ID, Epoch: w.Epoch, After: r.after}
		return nil
	}
	r.slots = registration.MaxReplays
	for range r.slots {
		w.Epoch++
		r.query = broker.ConsumerQuery{ID: registration.ReplayID(w.ID, w.Epoch%r.slots), Epoch: w.Epoch, After: r.after, Bounded: true}
		left, err := r.d.everywhere(ctx, broker.ConsumerQuery{ID: r.query.ID, Topics: w.Spec.Topics})
		if err != nil || !slices.ContainsFunc(left, func(i broker.ConsumerInfo) bool { return i.Events > 0 }) {
			return err
		}
	}
	return protocol.Conflict.Errorf("%s has %d replays in progress, the maximum; retry when one has finished", registration.Title(w), registration.MaxReplays)
}
