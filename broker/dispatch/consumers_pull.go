package dispatch

import (
	"context"
	"time"

	"github.com/pushd/pushd/broker/internal/pulls"
)

// Pull leases up to limit events, and waits up to wait for the first. A lease of 0 is the consumer's. It returns the
// JSON of a [wire.Pulled]. If that cannot be delivered, release frees the events without counting an attempt. After an
// error, no event is leased. Leaders keep the worker's label in memory only.
func (c Consumers) Pull(ctx context.Context, name, worker string, limit int, wait, lease time.Duration) (body []byte, release func(), err error) {
	w, err := c.find(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	return c.d.engine.Pull(ctx, w, pulls.Request{Worker: worker, Limit: limit, Wait: wait, Lease: lease})
}

// Ack finishes events. Like the other ways to settle, it returns one result per receipt once the change is replicated.
func (c Consumers) Ack(ctx context.Context, name string, receipts []string) ([]error, error) {
	return c.settle(ctx, name, receipts, pulls.Call{Op: pulls.OpAck})
}

// Nack counts a failed attempt. The events are dead-lettered, or retried after a delay; a negative one means the backoff.
// A dead letter cites the failure.
func (c Consumers) Nack(ctx context.Context, name string, receipts []string, delay time.Duration, dead bool, failure string) ([]error, error) {
	call := pulls.Call{Op: pulls.OpNack, Duration: delay, Error: failure}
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
	return c.d.engine.Settle(ctx, w, receipts, call)
}

// Answer responds to a request that another node made through [Options.Call].
func (c Consumers) Answer(ctx context.Context, req []byte) ([]byte, error) {
	return c.d.engine.AnswerCall(ctx, req)
}
