package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
	"github.com/pushd/pushd/protocol/wire"
)

// run connects when something is queued, and again after each failure.
func (p *Publisher) run(ctx context.Context) {
	for failures := 0; ; {
		select {
		case <-p.ready:
		case <-ctx.Done():
			return
		}
		server, began := p.client.Server(), time.Now()
		err := p.connection(ctx, p.client.timeout(failures), server)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > longestTimeout {
			failures = 0 // the connection worked
		}
		failures++
		p.client.leave(server)
		p.broken(server, err, failures)
		wait := p.client.backoff(failures, err)
		if d, ok := errors.AsType[*draining](err); ok {
			wait = d.after
		}
		sleep.For(ctx, wait)
	}
}

// connection sends all that is unanswered over one connection, until that breaks.
func (p *Publisher) connection(ctx context.Context, limit time.Duration, server string) error {
	k, err := p.client.open(ctx, limit, server)
	if err != nil {
		return err
	}
	defer k.close()
	k.refreshed = p.refreshed
	p.requeue()
	return p.serve(ctx, k)
}

// broken notes why there is no connection, and ends all publishes if another one
// would not help.
func (p *Publisher) broken(server string, err error, failures int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = fmt.Errorf("%w: %s: %w", ErrUnreachable, server, err)
	oldest := time.Now()
	for _, f := range p.waiting {
		if f.began.Before(oldest) {
			oldest = f.began
		}
	}
	switch {
	case final(err):
		p.failAll(err)
	case p.client.gaveUp(oldest, failures):
		p.failAll(p.failure)
	case len(p.waiting) > 0:
		p.signal()
	}
}

// requeue queues all that is unanswered again, for a new connection.
func (p *Publisher) requeue() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = nil
	p.queued = slices.SortedFunc(maps.Values(p.waiting), func(a, b *publish) int { return cmp.Compare(a.id, b.id) })
	for _, f := range p.queued {
		f.parked = false
	}
	p.signal()
}

// serve sends and reads over one connection until it breaks.
func (p *Publisher) serve(ctx context.Context, k *socket) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(ctx, k.close)()
	var reader sync.WaitGroup
	var readErr error
	reader.Go(func() {
		readErr = p.read(ctx, k)
		cancel()
	})
	var frame []byte
	var err error
	for err == nil && ctx.Err() == nil {
		select {
		case <-p.ready:
			runtime.Gosched() // lets others queue their events first: fewer, larger frames
		case <-ctx.Done():
		}
		for frame = p.frame(frame[:0]); len(frame) > 0 && err == nil; frame = p.frame(frame[:0]) {
			err = k.send(frame)
		}
	}
	cancel()
	reader.Wait()
	return cmp.Or(readErr, err) // the server's reason, if it gave one
}

// frame appends what is queued, up to what one frame holds.
func (p *Publisher) frame(dst []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n := 0; len(p.queued) > 0 && n < frameCommands && len(dst) < frameBytes; p.queued = p.queued[1:] {
		f := p.queued[0]
		if p.waiting[f.id] != f {
			continue // its caller has gone
		}
		if n++; n > 1 {
			dst = append(dst, '\n')
		}
		dst = append(dst, f.command...)
	}
	return dst
}

// read hands answers to the publishes that wait for them.
func (p *Publisher) read(ctx context.Context, k *socket) error {
	for {
		line, err := k.line()
		if err != nil {
			return err
		}
		if id, result, ok := wire.ParsePublished(line); ok {
			p.answer(id, outcome{result: result.Published})
			continue
		}
		push, err := parsePush(line)
		if err != nil {
			return err
		}
		switch {
		case push.Drain != nil:
			return drainError(*push.Drain)
		case k.refreshDue(&push) && p.client.tokens().drop(k.token):
			p.refreshed = time.Now()
			return drainError(wire.Drain{}) // the next connection has another token
		case push.ID == nil:
		case push.Published != nil:
			p.answer(*push.ID, outcome{result: push.Published.Published})
		case push.Error != nil && p.renew(ctx, k, *push.ID, push.Error.Err()):
			return drainError(wire.Drain{})
		case push.Error != nil:
			p.refused(*push.ID, push.Error.Err())
		}
	}
}

// renew reports whether a refused publish may succeed on a connection with a new token. One
// fetch counts for all waiting publishes.
func (p *Publisher) renew(ctx context.Context, k *socket, id uint64, err error) bool {
	p.mu.Lock()
	first := final(err) && p.waiting[id] != nil && !p.waiting[id].renewed
	if first && protocol.CodeOf(err) == protocol.Forbidden {
		for _, f := range p.waiting {
			f.renewed = true
		}
	}
	p.mu.Unlock()
	return first && p.client.tokens().renew(ctx, k.token, err)
}

func (p *Publisher) answer(id uint64, o outcome) {
	if f := p.take(id); f != nil {
		f.done <- o
	}
}

func (p *Publisher) take(id uint64) *publish {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.waiting[id]
	delete(p.waiting, id)
	return f
}

// refused ends a publish, or has it sent again after a pause if that may help.
func (p *Publisher) refused(id uint64, err error) {
	if final(err) || isFull(err) {
		p.answer(id, outcome{err: err})
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.waiting[id]
	if f == nil || f.parked {
		return
	}
	f.refused, f.parked = err, true
	time.AfterFunc(max(jitter(f.pause), retryAfter(err)), func() { p.unpark(f) })
	f.pause = min(2*f.pause, longestPause)
}

func (p *Publisher) unpark(f *publish) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.parked {
		f.parked = false
		p.queued = append(p.queued, f)
		p.signal()
	}
}

// sweep ends publishes that were tried for [Options].MaxWait.
func (p *Publisher) sweep(ctx context.Context) {
	tick := time.NewTicker(min(time.Second, p.client.options.MaxWait))
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			p.expire(now.Add(-p.client.options.MaxWait))
		case <-ctx.Done():
			return
		}
	}
}

// expire ends publishes that began before a time.
func (p *Publisher) expire(before time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, f := range p.waiting {
		if f.began.After(before) {
			continue
		}
		delete(p.waiting, id)
		f.done <- outcome{err: cmp.Or(f.refused, p.failure, errNoAnswer)}
	}
}

// errNoAnswer ends a publish that a server took and never answered.
var errNoAnswer error = protocol.StoreTimeout.Errorf("the server did not respond in time; the event may or may not be stored; retry with the same id")
