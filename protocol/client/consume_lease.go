package client

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// process handles one event and stores the result. asked is when its pull was sent.
func (w *worker) process(ctx context.Context, d LeasedEvent, asked time.Time) {
	defer func() { <-w.busy }()
	describe := func(err error) error {
		return fmt.Errorf("event %d of %s, attempt %d: %w", d.Offset, d.Topic, d.Attempt, err)
	}
	err := w.confirm(ctx, d, asked)
	if err != nil {
		w.report(describe(fmt.Errorf("the handler was not started: confirm the lease: %w", err)))
		return
	}
	failure, lost := ErrRelease, error(nil)
	if !w.stopping() {
		failure, lost = w.handle(ctx, d)
	}
	queue, nack := w.nack, NackOptions{}
	switch {
	case failure == nil: // even after a lost lease, which succeeds unless another worker has the event
		queue = w.ack
	case lost != nil: // the expiry has counted as the failure
		w.report(describe(lost))
		return
	case errors.Is(failure, ErrRelease):
		nack.Release = true
	default:
		nack = nackFor(failure)
		w.report(describe(failure))
	}
	ctx, cancel := context.WithTimeout(ctx, w.client.options.MaxWait)
	defer cancel()
	switch err := w.submit(ctx, queue, d.Receipt, nack); {
	case err == nil:
	case w.stopping() && protocol.CodeOf(err) != protocol.LeaseLost:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.unsettled = describe(fmt.Errorf("store the result: %w", err))
	default:
		w.report(describe(fmt.Errorf("store the result: %w", err)))
	}
}

// nackFor returns what a handler's error asks for.
func nackFor(failure error) NackOptions {
	o := NackOptions{Error: fmt.Sprint(failure), Dead: errors.Is(failure, ErrDeadLetter)} // Sprint survives a nil pointer
	if delayed, ok := errors.AsType[*delayedError](failure); ok && !o.Dead {
		o.Delay = delayed.delay
	}
	return o
}

// handle runs the handler, and extends the lease after each third of it. No extension is in
// flight when it returns, unless the lease is lost, so none can overtake a nack.
func (w *worker) handle(ctx context.Context, d LeasedEvent) (failure, lost error) {
	ctx, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	lease := max(d.Lease, protocol.MinLease)
	expiry := time.AfterFunc(lease, func() { lose(protocol.LeaseLost.Errorf("the lease expired before a server extended it")) })
	defer expiry.Stop()
	result := make(chan error, 1)
	go w.callInTime(ctx, d, result)
	for renewed := time.Now(); ctx.Err() == nil; {
		select {
		case err := <-result:
			return err, context.Cause(ctx)
		case <-time.After(lease/3 - time.Since(renewed)):
		}
		renewed = time.Now()
		if err := w.submit(ctx, w.extend, d.Receipt, NackOptions{}); err == nil {
			expiry.Reset(lease - time.Since(renewed))
		} else if final(err) && !fromProxy(err) {
			lose(err)
		}
	}
	return <-result, context.Cause(ctx)
}

// callInTime is call with the timeout. A late handler gets time to return, so that its retry does not run beside it.
func (w *worker) callInTime(ctx context.Context, d LeasedEvent, result chan<- error) {
	timeout := w.options.Timeout
	if timeout == 0 {
		w.call(ctx, d, result)
		return
	}
	late := fmt.Errorf("the handler timed out after %v: %w", timeout, context.DeadlineExceeded)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, late)
	defer cancel()
	returned := make(chan error, 1)
	go w.call(ctx, d, returned)
	select {
	case err := <-returned:
		if context.Cause(ctx) == late {
			err = late
		}
		result <- err
	case <-time.After(max(timeout+abandonAfter, timeout)): // the sum can overflow
		result <- late
	}
}

func (w *worker) call(ctx context.Context, d LeasedEvent, result chan<- error) {
	err := errors.New("the handler exited its goroutine")
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
		result <- inspectable(err)
	}()
	err = w.handler(ctx, d)
}

// settleQueue collects the receipts for one kind of request. Those that arrive during a request share the next.
type settleQueue chan settlement

type settlement struct {
	receipt string
	nack    NackOptions // zero in the other queues
	result  chan<- error
}

// startSettling serves the queues until stop is called.
func (w *worker) startSettling(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var senders sync.WaitGroup
	serve := func(action string, lease time.Duration) settleQueue {
		queue := make(settleQueue)
		senders.Go(func() {
			for batch := queue.take(ctx); batch != nil; batch = queue.take(ctx) {
				w.sendAll(ctx, action, lease, batch)
			}
		})
		return queue
	}
	w.ack, w.nack, w.extend = serve("/ack", 0), serve("/nack", 0), serve("/extend", w.options.Lease)
	return func() {
		cancel()
		senders.Wait()
	}
}

// take waits for a batch. It returns nil when ctx has ended.
func (q settleQueue) take(ctx context.Context) (batch []settlement) {
	select {
	case s := <-q:
		batch = append(batch, s)
	case <-ctx.Done():
		return nil
	}
	for len(batch) < protocol.MaxPullEvents {
		select {
		case s := <-q:
			batch = append(batch, s)
		default:
			return batch
		}
	}
	return batch
}

// sendAll sends a batch in one request per distinct set of options.
func (w *worker) sendAll(ctx context.Context, action string, lease time.Duration, batch []settlement) {
	groups := map[NackOptions][]settlement{}
	for _, s := range batch {
		groups[s.nack] = append(groups[s.nack], s)
	}
	var sending sync.WaitGroup
	for options, group := range groups {
		body := nackRequest(nil, options)
		body.Lease = durationOrEmpty(lease)
		sending.Go(func() { w.send(ctx, action, body, group) })
	}
	sending.Wait()
}

func (w *worker) send(ctx context.Context, action string, body protocol.SettleRequest, batch []settlement) {
	for _, s := range batch {
		body.Receipts = append(body.Receipts, s.receipt)
	}
	results, err := w.client.settle(ctx, w.name, action, body)
	for i, s := range batch {
		if err != nil {
			s.result <- err
		} else {
			s.result <- results[i]
		}
	}
}

// submit sends a receipt until its result is final or ctx ends. It retries outside the
// queue, so that a partition without a leader does not delay the receipts of others.
func (w *worker) submit(ctx context.Context, queue settleQueue, receipt string, nack NackOptions) error {
	result := make(chan error, 1)
	for failures := 1; ; failures++ {
		server := w.client.Server()
		select {
		case queue <- settlement{receipt, nack, result}:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case err := <-result:
			if err == nil || final(err) {
				return err
			}
			w.client.leave(server) // it may be cut off from the leader
			if !sleep.For(ctx, w.client.backoff(failures, err)) {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
