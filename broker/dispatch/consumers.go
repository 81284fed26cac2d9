package dispatch

import (
	"cmp"
	"context"
	"crypto/rand"
	"math"
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/sleep"
)

// leftLettersPause separates the attempts to erase the dead letters of a deleted consumer, whose leaders may still add some.
const leftLettersPause = 50 * time.Millisecond

// Consumers manages consumers and serves their workers. A consumer is a webhook without a URL: workers pull its events.
type Consumers struct{ d *Dispatcher }

// Consumers returns the consumers of a dispatcher.
func (d *Dispatcher) Consumers() Consumers { return Consumers{d} }

// Guard returns a context in which a change first passes the consumer's topics to mayAct, and returns its error.
func (Consumers) Guard(ctx context.Context, mayAct func(topics []string) error) context.Context {
	return context.WithValue(ctx, callerKey{}, caller{mayAct: func(s *protocol.WebhookSpec) error { return mayAct(s.Topics) }})
}

// find returns a consumer. It asks the catalog's leader only for one that this node lacks: a change returns after the
// reachable nodes have it.
func (c Consumers) find(ctx context.Context, name string) (*catalog.Webhook, error) {
	if w := c.d.node.Catalog().Consumer(name); w != nil {
		return w, nil
	}
	return c.findCurrent(ctx, name)
}

// findCurrent returns a consumer from a current catalog. Workers stop at a 404, so it must not be stale.
func (c Consumers) findCurrent(ctx context.Context, name string) (*catalog.Webhook, error) {
	current, err := c.d.current(ctx)
	if err != nil {
		return nil, err
	}
	if w := current.Consumer(name); w != nil {
		return w, nil
	}
	return nil, pulls.NoSuchConsumer(name)
}

func specOf(w *catalog.Webhook) protocol.ConsumerSpec {
	return protocol.ConsumerSpec{Topics: w.Spec.Topics, Types: w.Spec.Types, Ordering: w.Spec.Ordering, Lease: w.Pull.Lease, MaxAttempts: w.Spec.MaxAttempts}
}

// Lookup returns a consumer's settings, which the caller must not modify.
func (c Consumers) Lookup(ctx context.Context, name string) (protocol.ConsumerSpec, error) {
	w, err := c.find(ctx, name)
	if err != nil {
		return protocol.ConsumerSpec{}, err
	}
	return specOf(w), nil
}

// newConsumer validates a spec and returns its registration.
func (c Consumers) newConsumer(name string, s protocol.ConsumerSpec) (*catalog.Webhook, error) {
	if err := protocol.CheckConsumerName(name); err != nil {
		return nil, err
	}
	w := &catalog.Webhook{
		ID: catalog.ConsumerID(name, rand.Text()[:idLength]), Revision: 1, Epoch: 1, Created: c.d.now().UTC(), Verified: true,
		Pull: &catalog.Pull{Name: name, Lease: cmp.Or(s.Lease, protocol.DefaultLease.String()), Key: NewKey()},
		Spec: protocol.WebhookSpec{
			Topics: s.Topics, Types: s.Types, Ordering: cmp.Or(s.Ordering, registration.Parallel), MaxAttempts: cmp.Or(s.MaxAttempts, defaultAttempts),
			Concurrency: defaultConcurrency, MaxAge: defaultMaxAge.String(), // unused
		},
	}
	lease, err := input.Duration(w.Pull.Lease)
	if err != nil {
		return nil, protocol.BadRequest.Errorf("lease: %v", err)
	}
	if lease < protocol.MinLease || lease > protocol.MaxLease {
		return nil, protocol.BadRequest.Errorf("lease %s: must be 1s to 12h", protocol.Quote(s.Lease))
	}
	if registration.Lease(w) != lease {
		w.Pull.Lease = lease.String()
	}
	return w, cmp.Or(checkTopics(s.Topics), checkLimits(&w.Spec), checkTypes(&w.Spec, nil))
}

// Put creates a consumer, or updates its lease and max_attempts. Once it returns, no later event is missed.
func (c Consumers) Put(ctx context.Context, name string, spec protocol.ConsumerSpec) (v protocol.Consumer, created bool, err error) {
	w, err := c.newConsumer(name, spec)
	if err != nil {
		return v, false, err
	}
	if err := callerOf(ctx).check(w); err != nil {
		return v, false, err
	}
	if created, err = c.create(ctx, w, spec.After, true); err == nil && !created {
		err = c.update(ctx, w)
	}
	if err != nil {
		return v, false, err
	}
	if v, err = c.afterChange(ctx, name); err != nil { // it was deleted since
		v = describeConsumer(w)
	}
	return v, created, nil
}

// create stores a consumer unless its name exists. If fresh is set, it removes the dead letters of an earlier one.
func (c Consumers) create(ctx context.Context, w *catalog.Webhook, after string, fresh bool) (created bool, err error) {
	d, name := c.d, w.Pull.Name
	if _, err := c.findCurrent(ctx, name); protocol.CodeOf(err) != protocol.NoSuchConsumer {
		return false, err
	}
	if err := d.broker.CheckStart(w.Spec.Topics, after); err != nil {
		return false, err
	}
	if err := d.engine.ConfirmCatalog(ctx); err != nil {
		return false, protocol.NoLeader.Errorf("the consumer was not created: %v; retry", err)
	}
	if fresh {
		if err := c.eraseLeftLetters(ctx, w); err != nil {
			return false, err
		}
	}
	if err := d.add(ctx, w, after); err != nil {
		if other := d.node.NewestCatalog(ctx).Consumer(name); other != nil && other.ID != w.ID {
			return false, nil // the sweep removes what add has left
		}
		return false, err
	}
	c.d.engine.Spread(ctx, w.ID, w.Revision)
	return true, nil
}

func (c Consumers) update(ctx context.Context, wanted *catalog.Webhook) error {
	w, err := c.find(ctx, wanted.Pull.Name)
	switch {
	case protocol.CodeOf(err) == protocol.NoSuchConsumer:
		return protocol.Conflict.Errorf("consumer %s was deleted concurrently; retry", wanted.Pull.Name)
	case err != nil:
		return err
	case !sameSet(w.Spec.Topics, wanted.Spec.Topics) || !sameSet(w.Spec.Types, wanted.Spec.Types) || w.Spec.Ordering != wanted.Spec.Ordering:
		return protocol.Conflict.Errorf("consumer %s exists with other topics, types or ordering; change its topics or types with PATCH ('pushctl consumers update'), or use another name", w.Pull.Name)
	case w.Pull.Lease == wanted.Pull.Lease && w.Spec.MaxAttempts == wanted.Spec.MaxAttempts:
		return nil // every worker may repeat the request when it starts
	}
	return c.act(ctx, w, func(r ref) error {
		return c.d.change(ctx, r, func(next *catalog.Webhook) error {
			next.Pull = &catalog.Pull{Name: w.Pull.Name, Lease: wanted.Pull.Lease, Key: w.Pull.Key}
			next.Spec.MaxAttempts = wanted.Spec.MaxAttempts
			return nil
		})
	})
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Compact(slices.Sorted(slices.Values(a))), slices.Compact(slices.Sorted(slices.Values(b))))
}

// act runs an operation on a consumer, and waits until the other nodes know its effect.
func (c Consumers) act(ctx context.Context, w *catalog.Webhook, operation func(ref) error) error {
	if err := operation(consumerRef(w)); err != nil {
		return err
	}
	revision := uint64(math.MaxUint64) // no node has it, so each confirms its catalog
	if changed := c.d.node.Catalog().Webhook(w.ID); changed != nil {
		revision = changed.Revision
	}
	c.d.engine.Spread(ctx, w.ID, revision)
	return nil
}

// Delete removes a consumer with its progress, leases and dead letters.
func (c Consumers) Delete(ctx context.Context, name string) error {
	w, err := c.findCurrent(ctx, name)
	if err != nil {
		return err
	}
	if err := c.act(ctx, w, func(r ref) error { return c.d.delete(ctx, r) }); err != nil {
		return err
	}
	if err := c.eraseLeftLetters(ctx, w); err != nil {
		c.d.log.Info("a deleted consumer's dead letters stay until they expire or its name is used again", "consumer", name, "err", err)
	}
	return nil
}

// eraseLeftLetters deletes the dead letters under a consumer's name, unless a consumer has that name. Another request may
// create one at any moment, so it deletes only letters that existed before the catalog confirmed that there is none.
func (c Consumers) eraseLeftLetters(ctx context.Context, w *catalog.Webhook) error {
	isLeft := func() (bool, error) {
		if err := c.d.engine.ConfirmCatalog(ctx); err != nil {
			return false, protocol.NoLeader.Errorf("the dead letters of an earlier consumer were not erased: %v; retry", err)
		}
		return c.d.node.Catalog().Consumer(w.Pull.Name) == nil, nil
	}
	for {
		if err := c.d.broker.DeleteIf(ctx, registration.DeadTopic(w), isLeft); protocol.CodeOf(err) != protocol.Conflict {
			return unlessNoSuchTopic(err)
		}
		if !sleep.For(ctx, leftLettersPause) {
			return protocol.Overloaded.Errorf("an earlier consumer %s still stores dead letters; retry", w.Pull.Name)
		}
	}
}

// EraseDeadLetters deletes a consumer's dead letters, as [Dispatcher.EraseDeadLetters] does.
func (c Consumers) EraseDeadLetters(ctx context.Context, name string) error {
	w, err := c.findCurrent(ctx, name)
	if err != nil {
		return err
	}
	if err := callerOf(ctx).check(w); err != nil {
		return err
	}
	return c.d.deleteDeadLetters(ctx, w)
}

// Replay delivers events again from a start position, as [Dispatcher.Replay] does. An ordered consumer rewinds, which
// ends the leases of the events that it will deliver again.
func (c Consumers) Replay(ctx context.Context, name, after string) (protocol.Consumer, error) {
	return c.actAndGet(ctx, name, func(r ref) error { return c.d.replay(ctx, r, after) })
}

// Redeliver delivers dead letters again, as [Dispatcher.Redeliver] does.
func (c Consumers) Redeliver(ctx context.Context, name, after string) (protocol.Consumer, error) {
	return c.actAndGet(ctx, name, func(r ref) error { return c.d.redeliver(ctx, r, after) })
}

func (c Consumers) actAndGet(ctx context.Context, name string, operation func(ref) error) (protocol.Consumer, error) {
	w, err := c.findCurrent(ctx, name)
	if err == nil {
		err = c.act(ctx, w, operation)
	}
	if err != nil {
		return protocol.Consumer{}, err
	}
	return c.afterChange(ctx, name)
}

// DeadLetters reads a page of a consumer's dead letters, as [Dispatcher.DeadLetters] does.
func (c Consumers) DeadLetters(ctx context.Context, name, after string, limit int, visible func(topic string) bool) (broker.Batch, error) {
	w, err := c.find(ctx, name)
	if err == nil {
		w, err = c.d.find(ctx, consumerRef(w)) // it may have been deleted on another node
	}
	if err != nil {
		return broker.Batch{}, err
	}
	return c.d.engine.DeadLetters(ctx, w, after, limit, visible)
}
