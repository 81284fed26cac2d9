package attemptlog

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Key identifies a webhook. An id alone can return after a deletion.
type Key struct {
	ID      string
	Created int64 // Unix nanoseconds
}

// Options configure a [Log]. The zero value keeps it in memory.
type Options struct {
	Path     string       // of the file; "": none
	Expected bool         // the node has run before, so a missing file is a loss
	Spare    func() int64 // bytes of the disk that events do not need; nil: no limit
	Log      *slog.Logger // required with Path

	places places // zero: defaultPlaces
}

// Undated is the time of a loss that may include any attempt.
const Undated = math.MaxInt64

// Log is a node's part of all webhooks' attempts and totals.
type Log struct {
	wake   chan struct{} // capacity 1: the writer has work
	stop   context.CancelFunc
	writer *writer // nil without a file

	mu        sync.Mutex // guards what follows
	table     *table
	scratch   []byte
	loading   bool   // the file has not been read
	lost      int64  // attempts of any webhook up to this time, in Unix nanoseconds, may be lost; 0: none is
	lostSaved bool   // the writer has taken lost
	erasures  uint64 // rises whenever the file has something that it should not have
	arrivals  uint64 // see Log.Status
}

// Open returns a log at once, and loads its file in the background.
func Open(o Options) *Log {
	o.places = cmp.Or(o.places, defaultPlaces)
	l := &Log{wake: make(chan struct{}, 1), table: newTable(o.places), loading: o.Path != "", lostSaved: true}
	if o.Path != "" {
		var running context.Context
		running, l.stop = context.WithCancel(context.Background())
		l.writer = &writer{Options: o, source: l, done: make(chan struct{})}
		go l.writer.run(running)
	}
	return l
}

// Close saves the rest. If the disk hangs, it returns after a few seconds, and the writer ends with its system call.
func (l *Log) Close() {
	if l.writer == nil {
		return
	}
	l.stop()
	select {
	case <-l.writer.done:
	case <-time.After(closeTimeout):
		l.writer.abandoned.Store(true)
		l.writer.Log.Warn("the latest webhook attempts may not be saved, because the disk is slow", "file", l.writer.Path)
	}
}

// Add adds an attempt, unless it is nil, and adds count to the webhook's totals. It keeps no text but the URL and the key.
func (l *Log) Add(key Key, a *Attempt, count protocol.WebhookStats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known, idle := len(l.table.histories), len(l.table.changed) == 0
	h := l.table.change(key)
	h.totals.Add(count)
	if a != nil {
		l.scratch = appendAttempt(l.scratch[:0], a)
		l.table.add(h, a.URL, l.scratch)
	}
	l.arrivals += uint64(len(l.table.histories) - known)
	if idle {
		l.wakeWriter()
	}
}

// Totals returns the sum of a webhook's counts.
func (l *Log) Totals(key Key) (totals protocol.WebhookStats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.table.histories[key]; h != nil {
		totals = h.totals
	}
	return totals
}

// Find lists the newest attempts of a webhook that match a query.
func (l *Log) Find(key Key, q *protocol.WebhookAttemptQuery) Page {
	runs, lost := l.view(key)
	page := newest(runs, q)
	page.Lost = lost
	return page
}

func (l *Log) view(key Key) (runs []run, lost int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if key.Created <= l.loss() {
		lost = l.loss()
	}
	if h := l.table.histories[key]; h != nil {
		return slices.Clone(h.runs), max(lost, h.dropped)
	}
	return nil, lost
}

// Unlisted returns [Page.Lost] for a caller that knows only a webhook's id, and so cannot list its attempts.
func (l *Log) Unlisted(id string) (lost int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.table.histories {
		if key.ID == id {
			return Undated
		}
	}
	return l.loss()
}

// loss returns l.lost, which is unknown until the file has been read. l.mu is held.
func (l *Log) loss() int64 {
	if l.loading {
		return Undated
	}
	return l.lost
}

// Status returns a number that rises when [Log.Keys] gains a key, and whether a loss awaits [Log.DateLoss].
func (l *Log) Status() (arrivals uint64, undated bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.arrivals, l.lost == Undated
}

// DateLoss gives an undated loss its time, which is when the log was opened. Open does not know it, because a node
// learns the cluster's time later.
func (l *Log) DateLoss(opened time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost == Undated {
		l.lost, l.lostSaved = opened.UnixNano(), false
		l.wakeWriter()
	}
}

// NoteLoss records that attempts before a time may be lost elsewhere, with a node that can no longer say so. It reports
// whether it could: the log's own loss must be known and dated first.
func (l *Log) NoteLoss(at time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loss() == Undated {
		return false
	}
	l.lost, l.lostSaved = max(l.lost, at.UnixNano()), false
	l.wakeWriter()
	return true
}

// Keys lists the webhooks that have attempts or totals.
func (l *Log) Keys() []Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.table.histories))
}

// Erase removes the attempts and totals of webhooks: from memory at once, and from the file within two minutes.
func (l *Log) Erase(keys []Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		if l.table.remove(key) {
			l.erasures++
			l.wakeWriter()
		}
	}
	if l.writer == nil {
		l.table.takeChanges() // which would otherwise keep the removed histories
	}
}

func (l *Log) wakeWriter() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// restore puts the file's contents before what was added since the start.
func (l *Log) restore(c *contents) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.table.absorb(l.table)
	l.table, l.lost, l.loading = c.table, c.lost, false
	l.arrivals++
	if !c.whole {
		l.lost, l.lostSaved = Undated, false
	}
	if c.damaged { // unreadable bytes may belong to a webhook that is deleted later
		l.erasures++
	}
}

// takeChanges returns the records that the file lacks, and the number of erasures so far.
func (l *Log) takeChanges() (records []record, erasures uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if records = l.table.takeChanges(); !l.lostSaved {
		records, l.lostSaved = append(records, record{kind: kindLoss, lost: l.lost}), true
	}
	return records, l.erasures
}

// size returns an upper bound of a snapshot's size.
func (l *Log) size() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.table.bytes + recordOverhead)
}

// snapshot returns the records of a new file, to which later changes can be appended, and the erasures that it reflects.
func (l *Log) snapshot() (records []record, erasures uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost != 0 {
		records = append(records, record{kind: kindLoss, lost: l.lost})
	}
	for _, h := range l.table.histories {
		records = h.appendRecords(records, (*run).savedPart)
	}
	return records, l.erasures
}
