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

// mayRepeat reports whether an event may have had attempts that the reader has not counted. A replay and a redelivery
// count from 1 again, and so does a new leader if its predecessor's progress was not replicated. d.mu is held.
func (n *reader) mayRepeat(event *protocol.Event) bool {
	since := n.lead.since
	if n.epoch > 1 {
		since = n.started
	}
	return n.redelivery != nil || event.Time < since.UnixNano()
}

// Attempts lists the newest attempts of all nodes.
func (d *Dispatcher) Attempts(ctx context.Context, id string, q protocol.WebhookAttemptQuery) protocol.WebhookAttempts {
	var pages []attemptlog.Page
	for _, r := range d.askAll(ctx, question{ID: id, Attempts: &q}) {
		pages = append(pages, r.page())
	}
	return attemptlog.Merge(pages, &q, d.now())
}

// page returns the reply's part of a history.
func (r *reply) page() attemptlog.Page {
	return attemptlog.Page{Attempts: r.Attempts, EndsWithFirst: r.EndsWithFirst, Lost: r.Lost, Silent: r.silent}
}

// recall adds this node's part of a webhook's history to a reply.
func (d *Dispatcher) recall(q *question, r *reply) {
	r.ReportsDrops = q.Attempts != nil
	w := d.node.Catalog().Webhook(q.ID)
	if w == nil {
		if q.Attempts != nil { // this node's catalog may be behind its log
			r.Lost = d.history.Unlisted(q.ID)
		}
		return
	}
	if r.Stats = d.history.Totals(historyKey(w)); q.Attempts != nil {
		page := d.history.Find(historyKey(w), q.Attempts)
		r.Attempts, r.EndsWithFirst, r.Lost = page.Attempts, page.EndsWithFirst, page.Lost
	}
}

// historyKeeper does the work on the attempt log that needs the cluster: it erases deleted webhooks by a confirmed catalog,
// dates a loss once the cluster's time is known, and takes the removal of a storage node for a loss.
type historyKeeper struct {
	d      *Dispatcher
	opened time.Time

	busy     atomic.Bool      // guards what follows
	catalog  *catalog.Catalog // with which the log was last found in order,
	arrivals uint64           // and the log's status then
	nextAt   time.Time        // of the next check, at the earliest
	members  *catalog.Catalog // the last one in which removals were looked for; nil before the first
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
		dated := !undated || k.dateLoss()
		erased := k.eraseDeleted(current)
		noted := k.noteRemovals()
		if dated && erased && noted {
			k.catalog, k.arrivals = current, arrivals
		}
		k.nextAt = time.Now().Add(historyPeriod)
	})
}

// dateLoss reports whether the cluster's time was known.
func (k *historyKeeper) dateLoss() bool {
	now, err := k.d.options.KnownTime()
	if err != nil {
		return false
	}
	k.d.history.DateLoss(now.Add(-time.Since(k.opened)))
	return true
}

// noteRemovals records a loss if a storage node has been removed, since it takes its attempts with it. It reports whether
// it has finished. It begins with a confirmed catalog, because a starting node replays earlier removals.
func (k *historyKeeper) noteRemovals() bool {
	d := k.d
	if len(d.node.Catalog().Webhooks) == 0 {
		k.members = nil
		return true
	}
	if k.members == nil && d.confirmer.confirm(d.running, time.Now()) != nil {
		return false
	}
	current := d.node.Catalog()
	if k.members != nil && lacksStorageNode(current, k.members) {
		now, err := d.options.KnownTime()
		if err != nil || !d.history.NoteLoss(now) {
			return false
		}
	}
	k.members = current
	return true
}

// lacksStorageNode reports whether a storage node of an earlier catalog is gone. Edge nodes lead no partition.
func lacksStorageNode(current, earlier *catalog.Catalog) bool {
	for id, node := range earlier.Nodes {
		if _, stays := current.Nodes[id]; !stays && node.Role != "edge" {
			return true
		}
	}
	return false
}

// eraseDeleted reports whether it has finished. A webhook that was in the log before a confirmation, and is not in the
// catalog after it, has been deleted.
func (k *historyKeeper) eraseDeleted(current *catalog.Catalog) bool {
	d := k.d
	unknown := withoutRegistered(d.history.Keys(), current)
	if len(unknown) == 0 {
		return true
	}
	if d.confirmer.confirm(d.running, time.Now()) != nil {
		return false
	}
	d.history.Erase(withoutRegistered(unknown, d.node.Catalog()))
	return true
}

func withoutRegistered(keys []attemptlog.Key, c *catalog.Catalog) []attemptlog.Key {
	return slices.DeleteFunc(keys, func(key attemptlog.Key) bool {
		w := c.Webhook(key.ID)
		return w != nil && historyKey(w) == key
	})
}
