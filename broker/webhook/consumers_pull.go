package webhook

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol"
)

// Pull leases up to limit events, and waits up to wait for the first. A lease of 0 is the consumer's. It returns the
// JSON of a [wire.Pulled]. If that cannot be delivered, release frees the events without counting an attempt. After an
// error, no event is leased.
func (c Consumers) Pull(ctx context.Context, name string, limit int, wait, lease time.Duration) (body []byte, release func(), err error) {
	return c.PullAs(ctx, name, "", limit, wait, lease)
}

// PullAs is [Consumers.Pull] for a worker with a label. Leaders keep it in memory only.
func (c Consumers) PullAs(ctx context.Context, name, worker string, limit int, wait, lease time.Duration) (body []byte, release func(), err error) {
	w, err := c.find(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	e := c.d.lockConsumer(w.ID)
	if e == nil {
		c.d.mu.Unlock()
		return nil, nil, pulls.NoSuchConsumer(name)
	}
	selectors := e.selectors
	c.d.mu.Unlock()
	return c.d.pulls.Pull(ctx, w, selectors, pulls.Request{Worker: oneLine(worker, protocol.MaxWorkerBytes), Limit: limit, Wait: wait, Lease: lease})
}

// Ack finishes events. Like the other ways to settle, it returns one result per receipt once the change is replicated.
func (c Consumers) Ack(ctx context.Context, name string, receipts []string) ([]error, error) {
	return c.settle(ctx, name, receipts, pulls.Call{Op: pulls.OpAck})
}

// Nack counts a failed attempt. The events are dead-lettered, or retried after a delay; a negative one means the backoff.
func (c Consumers) Nack(ctx context.Context, name string, receipts []string, delay time.Duration, dead bool) ([]error, error) {
	return c.NackWith(ctx, name, receipts, delay, dead, "")
}

// NackWith is [Consumers.Nack] with the worker's error, which a dead letter cites.
func (c Consumers) NackWith(ctx context.Context, name string, receipts []string, delay time.Duration, dead bool, failure string) ([]error, error) {
	call := pulls.Call{Op: pulls.OpNack, Duration: delay, Error: oneLine(failure, protocol.MaxNackErrorBytes)}
	if dead {
		call.Op = pulls.OpDead
	}
	return c.settle(ctx, name, receipts, call)
}

// Release frees events without counting an attempt.
func (c Consumers) Release(ctx context.Context, name string, receipts []string) ([]error, error) {
	return c.settle(ctx, name, receipts, pulls.Call{Op: pulls.OpRelease})
}

// Extend has leases end after a duration from now; 0 means the consumer's.
func (c Consumers) Extend(ctx context.Context, name string, receipts []string, lease time.Duration) ([]error, error) {
	return c.settle(ctx, name, receipts, pulls.Call{Op: pulls.OpExtend, Duration: lease})
}

func (c Consumers) settle(ctx context.Context, name string, receipts []string, call pulls.Call) ([]error, error) {
	w, err := c.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return c.d.pulls.Settle(ctx, w, receipts, call)
}

// Answer responds to a request that another node made through [Options.Call].
func (c Consumers) Answer(ctx context.Context, req []byte) ([]byte, error) {
	return c.d.pulls.Answer(ctx, req)
}

// serveLease responds to a call as the leader of partitions.
func (d *Dispatcher) serveLease(ctx context.Context, c *pulls.Call) (pulls.Reply, error) {
	switch c.Op {
	case pulls.OpPeek:
		return d.peek(c), nil
	case pulls.OpTake:
		return d.take(ctx, c)
	case pulls.OpList:
		return d.list(ctx, c)
	case pulls.OpRetry:
		return d.retryNow(ctx, c)
	case pulls.OpUndo, pulls.OpAck, pulls.OpNack, pulls.OpDead, pulls.OpRelease, pulls.OpExtend:
		return d.settle(ctx, c)
	}
	return pulls.Reply{}, protocol.BadRequest.Errorf("consumers: operation %s is not known to this version of pushd", protocol.Quote(c.Op))
}

// readersFor returns a consumer's readers in a partition, its own first, if this node can serve them. A drain
// stops only takes, so that workers keep their leases during a slow split. d.mu is held.
func (d *Dispatcher) readersFor(c *pulls.Call) ([]*reader, error) {
	l := d.led[c.Partition]
	if l == nil || !l.loaded || c.Op == pulls.OpTake && !l.open() || l.readers[c.ID] == nil || l.readers[c.ID].leases == nil {
		return nil, broker.ErrNotLeader
	}
	list := []*reader{l.readers[c.ID]}
	for _, n := range list[0].endpoint.readers {
		if n.lead == l && n != list[0] {
			list = append(list, n)
		}
	}
	return list, nil
}
