package dispatch

import (
	"cmp"
	"context"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/progress"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/broker/internal/registration"
	"github.com/pushd/pushd/protocol"
)

func describeConsumer(w *catalog.Webhook) protocol.Consumer {
	return protocol.Consumer{
		Name: w.Pull.Name, Topics: w.Spec.Topics, Types: append([]string{}, w.Spec.Types...), Ordering: w.Spec.Ordering, Lease: w.Pull.Lease,
		LeaseMS: registration.Lease(w).Milliseconds(), MaxAttempts: w.Spec.MaxAttempts, State: protocol.ConsumerActive, Created: w.Created,
	}
}

// Get describes a consumer from the replicated state of its partitions.
func (c Consumers) Get(ctx context.Context, name string) (protocol.Consumer, error) {
	w, err := c.findCurrent(ctx, name)
	if err != nil {
		return protocol.Consumer{}, err
	}
	return c.inspect(ctx, w)
}

// afterChange is [Dispatcher.afterChange] for a consumer.
func (c Consumers) afterChange(ctx context.Context, name string) (protocol.Consumer, error) {
	w := c.d.node.Catalog().Consumer(name)
	if w == nil {
		return protocol.Consumer{}, pulls.NoSuchConsumer(name)
	}
	v, err := c.inspect(ctx, w)
	if err != nil {
		v.StateReason = unknownLag
	}
	return v, nil
}

func (c Consumers) inspect(ctx context.Context, w *catalog.Webhook) (protocol.Consumer, error) {
	v := describeConsumer(w)
	list, err := c.d.everywhere(ctx, registration.Inspection(w))
	if err != nil {
		return v, err
	}
	q := registration.RedeliveryQuery(c.d.node.Catalog(), w)
	q.Inspect = true
	redelivering, err := c.d.broker.Consumer(ctx, q)
	if err != nil {
		return v, err
	}
	dead, err := c.d.broker.Topic(ctx, registration.DeadTopic(w))
	if err != nil && protocol.CodeOf(err) != protocol.NoSuchTopic {
		return v, err
	}
	var erased []uint64
	if dead.Events > 0 {
		erased, err = c.d.broker.ErasedOffsets(ctx, dead.Topic)
		if err != nil {
			return v, err
		}
	}
	list, v.DeadLetters = append(list, redelivering), dead.Events-min(dead.Events, uint64(len(erased)))
	var risk, limit string
	maxOpen := progress.MaxOpen(w.Spec.Ordering == registration.Parallel)
	for _, info := range list {
		v.Leased += info.Leased
		risk, limit = cmp.Or(risk, riskWithRemedy(info)), cmp.Or(limit, delivery.LimitReached(info, maxOpen))
	}
	v.Lag = registration.Lag(list, c.d.now())
	v.StateReason = registration.JoinReasons(c.diagnose(ctx, w, &v), risk, limit)
	return v, nil
}

// riskWithRemedy does not advise a higher limit on a disk that it would fill.
func riskWithRemedy(info broker.ConsumerInfo) string {
	switch {
	case info.Risk == "":
		return ""
	case info.ShortOfSpace:
		return info.Risk + "; add workers or disk space"
	}
	return info.Risk + "; add workers, or raise the limit with 'pushctl policies set'"
}

// List describes at most limit consumers whose names come after a name.
func (c Consumers) List(ctx context.Context, after string, limit int) (list protocol.ConsumerList, err error) {
	list.Consumers, list.Next, err = consumerPage(ctx, c.d, after, limit, func(w *catalog.Webhook) (protocol.Consumer, error) {
		return c.inspect(ctx, w)
	})
	return list, err
}

// consumerPage is mapPage for consumers, with names in place of ids.
func consumerPage[T any](ctx context.Context, d *Dispatcher, after string, limit int, convert func(*catalog.Webhook) (T, error)) (list []T, next string, err error) {
	c, err := d.current(ctx)
	if err != nil {
		return nil, "", err
	}
	consumers, _ := c.SplitWebhooks()
	list, next, err = mapPage(consumers, protocol.WebhookQuery{After: catalog.ConsumerID(after, "~"), Limit: limit}, convert)
	if next != "" {
		next = c.Webhook(next).Pull.Name
	}
	return list, next, err
}

// Export returns a page of consumers for a backup. Leases and attempts are not part of it.
func (c Consumers) Export(ctx context.Context, after string, limit int) (list protocol.ConsumerBackupList, err error) {
	list.Consumers, list.Next, err = consumerPage(ctx, c.d, after, limit, func(w *catalog.Webhook) (protocol.ConsumerBackup, error) {
		oldest, err := c.d.oldestUndelivered(ctx, w)
		return protocol.ConsumerBackup{Name: w.Pull.Name, Created: w.Created, Spec: specOf(w), ResumeAt: oldest}, err
	})
	return list, err
}

// Import restores a consumer, and keeps the dead letters that were restored before it. An existing one stays unchanged.
func (c Consumers) Import(ctx context.Context, b protocol.ConsumerBackup) (protocol.Consumer, error) {
	w, err := c.newConsumer(b.Name, b.Spec)
	if err != nil {
		return protocol.Consumer{}, err
	}
	if !b.Created.IsZero() {
		w.Created = b.Created
	}
	if _, err := c.create(ctx, w, resumeAt(b.ResumeAt), false); err != nil {
		return protocol.Consumer{}, err
	}
	if w, err = c.find(ctx, b.Name); err != nil {
		return protocol.Consumer{}, err
	}
	return describeConsumer(w), nil
}
