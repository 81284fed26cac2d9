package delivery

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/attemptlog"
	"github.com/pushd/pushd/broker/internal/sender"
	"github.com/pushd/pushd/protocol"
)

func historyKey(w *catalog.Webhook) attemptlog.Key {
	return attemptlog.Key{ID: w.ID, Created: w.Created.UnixNano()}
}

func newAttempt(event *protocol.Event, url string, number int, r *sender.Result) attemptlog.Attempt {
	a := attemptlog.Attempt{
		URL: url, Topic: event.Topic, EventID: event.ID, Offset: event.Offset, Number: number,
		At: r.At, Took: r.Took, Status: r.Status, Error: r.Reason,
	}
	if r.Verdict != sender.Delivered {
		a.Response = r.Response(loggedAnswer)
	}
	return a
}

// Attempts lists the newest attempts of all nodes.
func (d *Dispatcher) Attempts(ctx context.Context, id string, q protocol.WebhookAttemptQuery) protocol.WebhookAttempts {
	all, lost := []protocol.WebhookAttempt{}, int64(0)
	for _, r := range d.askAll(ctx, question{ID: id, Attempts: &q}) {
		if all, lost = append(all, r.Attempts...), max(lost, r.Lost); r.silent {
			lost = attemptlog.Undated
		}
	}
	slices.SortStableFunc(all, func(a, b protocol.WebhookAttempt) int { return b.Time.Compare(a.Time) })
	all = all[:min(q.Limit, len(all))]
	endsAfterLoss := len(all) > 0 && len(all) == q.Limit && all[len(all)-1].Time.UnixNano() > lost
	return protocol.WebhookAttempts{Attempts: all, Incomplete: lost != 0 && !endsAfterLoss}
}

// recall adds this node's part of a webhook's history to a reply.
func (d *Dispatcher) recall(q *question, r *reply) {
	w := d.node.Catalog().Webhook(q.ID)
	if w == nil {
		if q.Attempts != nil && d.history.MayHave(q.ID) { // this node's catalog is behind its log
			r.Lost = attemptlog.Undated
		}
		return
	}
	if r.Stats = d.history.Totals(historyKey(w)); q.Attempts != nil {
		page := d.history.Find(historyKey(w), q.Attempts)
		r.Attempts, r.Lost = page.Attempts, page.Lost
	}
}

// historyKeeper does the work on the attempt log that needs a confirmed catalog: it erases deleted webhooks, and dates a
// loss by the cluster's time.
type historyKeeper struct {
	d      *Dispatcher
	opened time.Time

	busy     atomic.Bool      // guards what follows
	catalog  *catalog.Catalog // with which the log was last found in order,
	arrivals uint64           // and the log's status then
	nextAt   time.Time        // of the next check, at the earliest
}

// startIfDue starts a check if the catalog or the log's webhooks have changed.
func (k *historyKeeper) startIfDue() {
	if k.busy.Load() {
		return
	}
	current := k.d.node.Catalog()
	arrivals, undated := k.d.history.Status()
	if current == k.catalog && arrivals == k.arrivals || time.Now().Before(k.nextAt) {
		return
	}
	k.busy.Store(true)
	k.d.mu.Lock()
	defer k.d.mu.Unlock()
	k.d.spawn(func() {
		defer k.busy.Store(false)
		if k.check(current, undated) {
			k.catalog, k.arrivals = current, arrivals
		}
		k.nextAt = time.Now().Add(historyPeriod)
	})
}

// check reports whether it has finished. A webhook that was in the log before a confirmation, and is not in the catalog
// after it, has been deleted.
func (k *historyKeeper) check(current *catalog.Catalog, undated bool) bool {
	d := k.d
	unknown := withoutRegistered(d.history.Keys(), current)
	if len(unknown) == 0 && !undated {
		return true
	}
	if d.confirmer.confirm(d.running, time.Now()) != nil {
		return false
	}
	d.history.Erase(withoutRegistered(unknown, d.node.Catalog()))
	d.history.DateLoss(d.now().Add(-time.Since(k.opened)))
	return true
}

func withoutRegistered(keys []attemptlog.Key, c *catalog.Catalog) []attemptlog.Key {
	return slices.DeleteFunc(keys, func(key attemptlog.Key) bool {
		w := c.Webhook(key.ID)
		return w != nil && historyKey(w) == key
	})
}
