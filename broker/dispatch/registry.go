package dispatch

import (
	"cmp"
	"context"
	"sort"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// Lookup returns a webhook's settings, which the caller must not modify, and whether its endpoint is verified. If owner
// is set, a webhook of anyone else gets the same error as one that does not exist.
func (r *Dispatcher) Lookup(ctx context.Context, id, owner string) (spec protocol.WebhookSpec, verified bool, err error) {
	w, err := r.find(ctx, webhookRef(id))
	if err != nil {
		return spec, false, err
	}
	if owner != "" && w.Spec.Owner != owner {
		return spec, false, errNoSuchWebhook(id)
	}
	return w.Spec, w.Verified, nil
}

// Select describes a page of the webhooks that match a query.
func (r *Dispatcher) Select(ctx context.Context, q protocol.WebhookQuery) (list protocol.WebhookList, err error) {
	current, err := r.current(ctx)
	if err != nil {
		return list, err
	}
	_, webhooks := current.SplitWebhooks()
	list.Webhooks, list.Next, err = mapPage(webhooks, q, func(w *catalog.Webhook) (protocol.Webhook, error) {
		return r.inspect(ctx, w)
	})
	return list, err
}

// mapPage converts a page of webhooks concurrently. It filters first, so next never reveals an excluded webhook.
func mapPage[T any](all []*catalog.Webhook, q protocol.WebhookQuery, convert func(*catalog.Webhook) (T, error)) (list []T, next string, err error) {
	var page []*catalog.Webhook
	for _, w := range all[sort.Search(len(all), func(i int) bool { return all[i].ID > q.After }):] {
		if !q.Match(w.Spec.Owner, w.Spec.Topics) {
			continue
		}
		if len(page) == cmp.Or(q.Limit, protocol.DefaultPageEvents) {
			next = page[len(page)-1].ID
			break
		}
		page = append(page, w)
	}
	list = make([]T, len(page))
	var group errgroup.Group
	group.SetLimit(listAtOnce)
	for i, w := range page {
		group.Go(func() (err error) {
			list[i], err = convert(w)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, "", err
	}
	return list, next, nil
}

// add stores a new webhook: its consumers first, the catalog last. After a failure, sweep removes the consumers. The
// limits are checked in advance so that rejected registrations leave none.
func (r *Dispatcher) add(ctx context.Context, w *catalog.Webhook, after string) error {
	if r.node.Catalog().CheckWebhookLimits(w) != nil { // the local catalog may lack a deletion
		current, err := r.current(ctx)
		if err != nil {
			return err
		}
		if err := current.CheckWebhookLimits(w); err != nil {
			return err
		}
	}
	if err := r.begin(ctx, w, broker.ConsumerQuery{ID: w.ID, Epoch: w.Epoch, After: after}); err != nil {
		return err
	}
	if err := callerOf(ctx).check(w); err != nil {
		return err
	}
	return r.put(ctx, catalog.PutWebhook{Webhook: w})
}
