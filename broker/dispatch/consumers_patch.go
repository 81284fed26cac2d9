package dispatch

import (
	"cmp"
	"context"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// Patch changes a consumer's settings, and keeps its progress, leases and dead letters. Events that are published after
// it returns meet the new topics and types. A [Consumers.Guard] gets the topics that the consumer will have.
func (c Consumers) Patch(ctx context.Context, name string, p protocol.ConsumerPatch) (protocol.Consumer, error) {
	who := callerOf(ctx)
	return c.actAndGet(ctx, name, func(r ref) error {
		revision := uint64(0)
		err := c.d.change(context.WithValue(ctx, callerKey{}, caller{}), r, func(w *catalog.Webhook) error {
			revision = w.Revision
			return cmp.Or(c.applyPatch(w, p), who.check(w))
		})
		if err != nil {
			return err
		}
		return c.d.engine.AwaitRevision(ctx, r.id, revision)
	})
}

func (c Consumers) applyPatch(w *catalog.Webhook, p protocol.ConsumerPatch) error {
	spec := specOf(w)
	if p.Topics != nil {
		spec.Topics = slices.Clone(*p.Topics)
	}
	if p.Types != nil {
		spec.Types = *p.Types
	}
	if p.Lease != nil {
		spec.Lease = *p.Lease
	}
	if p.MaxAttempts != nil {
		spec.MaxAttempts = *p.MaxAttempts
	}
	checked, err := c.newConsumer(w.Pull.Name, spec)
	if err != nil {
		return err
	}
	w.Spec, w.Pull = checked.Spec, &catalog.Pull{Name: w.Pull.Name, Lease: checked.Pull.Lease, Key: w.Pull.Key}
	return nil
}
