package pulls

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// pull is a worker's request for events, on the node that serves it. It waits first and leases afterwards.
type pull struct {
	r      *Router
	hook   *catalog.Webhook
	queue  *queue
	limit  int
	lease  time.Duration
	worker string

	unseen map[uint16]bool // partitions of the consumer's topics that have not been found empty

	mu     sync.Mutex // guards what follows during concurrent takes
	count  int
	full   bool
	events []byte // envelopes, each after a comma
	gaps   []protocol.Gap
	undos  []*Call // one for each take that succeeded
	err    error   // of the latest take that failed
}

// Request is what a worker asks of a pull.
type Request struct {
	Worker string // its label
	Limit  int
	Wait   time.Duration // for the first event
	Lease  time.Duration // 0: the consumer's
}

// Pull leases events of a consumer with some selectors, and returns the JSON of a wire.Pulled. If that cannot be delivered,
// release frees the events without counting an attempt. After an error, no event is leased.
func (r *Router) Pull(ctx context.Context, w *catalog.Webhook, selectors []protocol.Selector, q Request) (body []byte, release func(), err error) {
	p := &pull{r: r, hook: w, limit: min(max(q.Limit, 1), protocol.MaxPullEvents), lease: q.Lease, worker: q.Worker, unseen: partitionsOf(r.o.Catalog(), selectors)}
	leave, err := p.admit(q.Wait > 0)
	if err != nil {
		return nil, nil, err
	}
	defer leave()
	release = func() { r.undoLater(p.hook, p.undos...) }
	if err := cmp.Or(p.run(ctx, q.Wait), ctx.Err()); err != nil {
		release()
		return nil, nil, err
	}
	body = append(make([]byte, 0, len(p.events)+16), `{"events":[`...)
	body = append(append(body, p.events[min(len(p.events), 1):]...), ']')
	if len(p.gaps) > 0 {
		gaps, _ := json.Marshal(p.gaps) // it has only text and numbers
		body = append(append(body, `,"gaps":`...), gaps...)
	}
	return append(body, '}'), release, nil
}

// partitionsOf returns the partitions that may have the topics of some selectors.
func partitionsOf(c *catalog.Catalog, selectors []protocol.Selector) map[uint16]bool {
	set := map[uint16]bool{}
	for _, s := range selectors {
		for id := range uint16(len(c.Partitions)) {
			if s.Pattern() || c.PartitionOf(s.String()) == id {
				set[id] = true
			}
		}
	}
	return set
}

// run takes events, or returns nil without any once the wait is over and every partition has been found empty.
func (p *pull) run(ctx context.Context, wait time.Duration) error {
	began := time.Now()
	for pause := time.Millisecond; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		if p.r.running.Err() != nil {
			return protocol.ShuttingDown.Errorf("this node is shutting down; use another node")
		}
		if p.r.o.Catalog().Webhook(p.hook.ID) == nil {
			return NoSuchConsumer(p.hook.Pull.Name)
		}
		lastTry := time.Since(began) >= max(wait, pullPatience) // an earlier try may have spent that time on a frozen leader
		offers, led := p.await(ctx, wait-time.Since(began), pause)
		if p.err = nil; len(offers) > 0 && ctx.Err() == nil {
			p.take(offers)
		}
		switch over, late := time.Since(began) >= wait, time.Since(began) >= max(wait, searchPatience); {
		case p.count > 0 || len(p.gaps) > 0, over && len(offers)+len(p.unseen) == 0, late && led && p.err == nil:
			return nil
		case protocol.CodeOf(p.err) == protocol.DiskFull:
			return p.err
		case lastTry:
			return errUnavailable(p.err, protocol.NoLeader)
		case p.err != nil:
			sleep.For(ctx, pause)
		case len(offers) > 0: // another pull was faster, or the events had unwanted types
			pause = time.Millisecond
			sleep.For(ctx, pause)
		}
	}
	return nil
}

// await returns the partitions that have events. If there are none, it waits for a leader's call: for up to wait, or
// for pause while some partition is unseen. led reports whether all unseen ones have a leader.
func (p *pull) await(ctx context.Context, wait, pause time.Duration) (offers []offer, led bool) {
	woken := make(chan []offer, 1)
	if wait > 0 {
		defer p.park(woken)()
	}
	leaderless := maps.Clone(p.unseen)
	offers = p.r.survey(ctx, p.hook, wait > 0, func(o offer) bool {
		if o.events != Drained {
			delete(leaderless, o.partition)
		}
		if o.events == 0 {
			delete(p.unseen, o.partition)
		}
		return o.events > 0 || len(leaderless) == 0
	})
	empty := func(o offer) bool { return o.events <= 0 }
	if offers = slices.DeleteFunc(offers, empty); len(p.unseen) > 0 {
		wait = pause
	}
	if len(offers) == 0 && wait > 0 {
		select {
		case offers = <-woken:
		case <-time.After(wait):
		case <-ctx.Done():
		case <-p.r.running.Done():
		}
	}
	return slices.DeleteFunc(offers, empty), len(leaderless) == 0
}

// take leases the offered events, from as few partitions as fill the limit. Partitions take turns in coming first.
func (p *pull) take(offers []offer) {
	p.r.mu.Lock()
	slices.SortFunc(offers, func(a, b offer) int { return cmp.Compare(a.partition-p.queue.next, b.partition-p.queue.next) })
	p.queue.next = offers[0].partition + 1
	p.r.mu.Unlock()
	ctx, cancel := context.WithCancel(p.r.running) // not the worker's: the outcome has to be known
	defer cancel()
	grace := time.AfterFunc(takeTimeout, cancel)
	defer grace.Stop()
	holding := sync.OnceFunc(func() { grace.Reset(takeGrace) })
	for len(offers) > 0 && p.count < p.limit && !p.full && ctx.Err() == nil {
		n, spare := 0, p.limit-p.count
		for ; n < len(offers) && spare > 0; n++ {
			offers[n].events = min(offers[n].events, spare)
			spare -= offers[n].events
		}
		offers[0].events += spare
		bytes, first := (MaxBytes-len(p.events))/n, p.count == 0
		var taking sync.WaitGroup
		for i, o := range offers[:n] {
			call := &Call{
				Op: OpTake, ID: p.hook.ID, Partition: o.partition, Duration: p.lease, Worker: p.worker,
				Token: newToken(), Limit: o.events, Bytes: bytes, First: first && i == 0,
			}
			taking.Go(func() {
				if p.takeFrom(ctx, o.node, call) {
					holding()
				}
			})
		}
		taking.Wait()
		offers = offers[n:]
	}
}

// takeFrom sends one take, and reports whether it has leased events.
func (p *pull) takeFrom(ctx context.Context, node string, call *Call) bool {
	r, err := p.r.Send(ctx, node, call, takeTimeout)
	undo := &Call{Op: OpUndo, ID: call.ID, Partition: call.Partition, Token: call.Token}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.err = err
		if !errors.Is(err, broker.ErrUnreachable) {
			p.r.undoLater(p.hook, undo) // the leases may be in the log
		}
		return false
	}
	if undo.Gaps = r.Gaps; r.Count > 0 || len(r.Gaps) > 0 {
		p.undos = append(p.undos, undo)
	}
	p.count, p.full = p.count+r.Count, p.full || r.Full
	p.events, p.gaps = append(p.events, r.Events...), append(p.gaps, r.Gaps...)
	return r.Count > 0
}

// undoLater sends undo calls in the background. If one fails for long, its leases expire.
func (r *Router) undoLater(w *catalog.Webhook, calls ...*Call) {
	for _, call := range calls {
		r.spawn(func() {
			ctx, cancel := context.WithTimeout(r.running, settlePatience)
			defer cancel()
			for pause := firstPause; ; pause = min(2*pause, maxPause) {
				if _, err := r.callLeader(ctx, w, call); err == nil || !sleep.For(ctx, pause) {
					return
				}
			}
		})
	}
}

// errUnavailable returns the error for a call that no leader has completed. cause may be nil.
func errUnavailable(cause error, code protocol.Code) error {
	if e, ok := errors.AsType[*protocol.Error](cause); ok && e.RetryAfter > 0 {
		return e
	}
	return code.Errorf("a partition of the consumer has no leader, or its leader did not respond in time; retry")
}
