package witness

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	nackDelay    = 700 * time.Millisecond
	longestLease = 3 * time.Second
)

// held is a lease in the hands of a worker.
type held struct {
	*oracle.Lease
	receipt string
}

// work pulls, and handles each batch in the background, so that faults find leases in every state.
func (c *consumer) work(chance *rand.Rand) {
	for c.witness.pause(chance, 1) {
		if chance.IntN(25) == 0 && !c.leases.Lossy {
			c.abandonPull(chance)
		} else if batch := c.pull(chance, 1+chance.IntN(cmp.Or(c.batch, 6)), time.Second); len(batch) > 0 {
			own := fork(chance)
			c.witness.clients.Go(func() { c.handle(own, batch) })
		}
	}
}

// handle does one of the things that workers do.
func (c *consumer) handle(chance *rand.Rand, batch []held) {
	if batch = c.postponeFailing(chance, batch); len(batch) == 0 {
		return
	}
	w, lease := c.witness, batch[0].Duration
	switch roll := chance.IntN(20); roll {
	case 0: // the worker dies
	case 1: // it stalls beyond its lease
		if w.sleep(lease + time.Duration(chance.Int64N(int64(2*time.Second)))) {
			c.settle(chance, []oracle.Verb{oracle.Ack, oracle.Nack, oracle.Extend}[chance.IntN(3)], batch)
		}
	case 2: // it needs longer than its lease
		w.sleep(lease * 2 / 3)
		c.settle(chance, oracle.Extend, batch)
		w.sleep(lease * 2 / 3)
		c.settle(chance, oracle.Ack, batch)
	case 3, 4:
		c.settle(chance, oracle.Nack, batch)
	case 5:
		c.settle(chance, oracle.Release, batch)
	case 6:
		c.settle(chance, oracle.Bury, batch[:1])
		c.settle(chance, oracle.Ack, batch[1:])
	default:
		w.pause(chance, 0.5)
		if c.settle(chance, oracle.Ack, batch); roll == 7 && w.pause(chance, 2) {
			c.settle(chance, oracle.Ack, batch)
		}
	}
}

func (c *consumer) pull(chance *rand.Rand, limit int, wait time.Duration) (batch []held) {
	lease := time.Duration(1+chance.IntN(int(longestLease/time.Second))) * time.Second
	var pulled wire.Pulled
	call, ok := c.call(chance, http.MethodPost, "/pull", protocol.PullRequest{Limit: limit, Wait: wait.String(), Lease: lease.String()}, &pulled)
	if !ok {
		c.lostPull.Store(&call.Ended)
		return nil
	}
	for _, gap := range pulled.Gaps {
		c.noteGap(gap, call.Ended)
	}
	for _, e := range pulled.Events {
		if c.backlog != nil {
			c.report(c.backlog.Delivered(e.ID, e.Offset))
		}
		if c.backlog == nil && e.ID != fmt.Sprint(e.Offset) || len(pulled.Events) > limit {
			c.report(fmt.Errorf("%s returned event %s at offset %d of %s, among %d for a limit of %d", call.Node, e.ID, e.Offset, e.Topic, len(pulled.Events), limit))
		}
		h := held{&oracle.Lease{Call: call, Topic: e.Topic, Offset: e.Offset, Attempt: e.Attempt, Duration: lease, Copy: isCopy(e.Receipt)}, e.Receipt}
		c.leases.Granted(h.Lease)
		batch = append(batch, h)
	}
	c.witness.options.Counts.leases.Add(int64(len(batch)))
	return batch
}

// isCopy reports whether a receipt is from another reader than the consumer's own. Nothing else tells a worker, so this
// relies on its first field, the reader's name, which is empty for that one.
func isCopy(receipt string) bool {
	b, err := base64.RawURLEncoding.DecodeString(receipt)
	return err == nil && len(b) > 0 && b[0] != 0
}

// noteGap records a gap. One without offsets, for a topic or the consumer's pattern, can cover any event that a later
// one may have displaced.
func (c *consumer) noteGap(gap protocol.Gap, at time.Time) {
	c.report(c.leases.Gap(gap.Topic, gap.From, gap.To))
	for _, topic := range c.topics {
		if gap.To == 0 && (gap.Topic == topic || gap.Topic == c.pattern) {
			c.report(c.leases.Gap(topic, 1, max(c.witness.acks.SentBy(topic, at), 1)-1))
		}
	}
}

// abandonPull is a worker that is killed while it waits. It never reads what it was given.
func (c *consumer) abandonPull(chance *rand.Rand) {
	w := c.witness
	url, _ := w.options.Node(w.anyNode(chance))
	ctx, cancel := context.WithTimeout(w.running, time.Duration(chance.Int64N(int64(w.options.Pause))))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+c.path("/pull"), strings.NewReader(`{"wait":"20s","lease":"1s"}`))
	if !w.report(err) {
		return
	}
	req.Header = http.Header{"Authorization": {"Bearer " + AdminKey}, "Content-Type": {"application/json"}}
	if resp, err := w.http.Do(req); err == nil {
		_ = resp.Body.Close()
	}
}

// settle repeats a request on any node until every receipt has a definite outcome.
func (c *consumer) settle(chance *rand.Rand, verb oracle.Verb, batch []held) {
	for len(batch) > 0 && c.witness.running.Err() == nil {
		action, request, delay := settleRequest(verb, batch)
		var settled wire.Settled
		call, ok := c.call(chance, http.MethodPost, action, request, &settled)
		var again []held
		for i, h := range batch {
			s := oracle.Settlement{Call: call, Verb: verb, Delay: delay, Outcome: oracle.Unknown}
			if ok {
				s.Outcome = c.outcomeOf(settled.Results[i].Error)
			}
			if c.leases.Settled(h.Lease, s); s.Outcome == oracle.Unknown {
				again = append(again, h)
			}
		}
		if batch = again; len(batch) > 0 {
			c.witness.pause(chance, 0.5)
		}
	}
}

func settleRequest(verb oracle.Verb, batch []held) (action string, r protocol.SettleRequest, delay time.Duration) {
	for _, h := range batch {
		r.Receipts = append(r.Receipts, h.receipt)
	}
	switch verb {
	case oracle.Ack:
		return "/ack", r, 0
	case oracle.Extend:
		r.Lease = batch[0].Duration.String()
		return "/extend", r, 0
	case oracle.Nack:
		if delay = nackDelay; batch[0].Topic == failingTopic {
			delay = failingDelay
		}
		r.Delay = delay.String()
	}
	r.Dead, r.Release = verb == oracle.Bury, verb == oracle.Release
	return "/nack", r, delay
}

func (c *consumer) outcomeOf(p *wire.Problem) oracle.Outcome {
	switch {
	case p == nil:
		return oracle.Stored
	case p.Code == protocol.LeaseLost:
		return oracle.Refused
	case p.Code.Status() < http.StatusInternalServerError && p.Code.Status() != http.StatusTooManyRequests:
		c.report(fmt.Errorf("a genuine receipt was rejected: %+v", *p))
		return oracle.Refused
	}
	return oracle.Unknown
}
