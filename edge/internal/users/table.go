package users

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
)

// maxIdle is how many named users without a connection a table keeps, and how many such addresses.
const maxIdle = 10_000

// Table has the users of a node.
type Table struct {
	log *slog.Logger

	mu            sync.RWMutex // guards what follows
	rows          [kinds]map[string]*Row
	named, guests idleList
	reasons       []protocol.CloseReason // those that rows refer to; the node chooses them, so there are few
	completeSince time.Time
}

// NewTable returns an empty table, which logs each close at the debug level.
func NewTable(log *slog.Logger, now time.Time) *Table {
	return &Table{log: log, rows: [kinds]map[string]*Row{{}, {}, {}}, completeSince: now}
}

// Visit notes that a user is active, and returns its row.
func (t *Table) Visit(id ID, over Transport, now time.Time) *Row {
	if t == nil {
		return nil
	}
	id = id.shortened()
	t.mu.RLock()
	r := t.rows[id.Kind][id.Name]
	t.mu.RUnlock()
	if r != nil && !r.see(over, secondOf(now)) {
		return r
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r = t.take(id)
	r.see(over, secondOf(now))
	t.putBack(r, now)
	return r
}

// open counts a connection of a row's user. It returns the user's present row, since the table may have forgotten that one.
func (t *Table) open(of *Row, over Transport, now time.Time) *Row {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.take(of.id())
	r.see(over, secondOf(now))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connections++
	return r
}

// close ends a connection that open has counted. A reason makes it the user's last close.
func (t *Table) close(r *Row, over Transport, reason protocol.CloseReason, now time.Time) {
	t.mu.Lock()
	r.see(over, secondOf(now))
	r.mu.Lock()
	r.connections--
	if reason != "" {
		r.closed, r.closedTransport, r.closedReason = r.lastSeen, over, t.indexOf(reason)
	}
	r.mu.Unlock()
	t.putBack(r, now)
	t.mu.Unlock()
	if reason != "" && t.log.Enabled(context.Background(), slog.LevelDebug) {
		key := [kinds]string{"sub", "key", "addr"}[r.kind]
		t.log.Debug("connection closed", key, r.name, "transport", transportNames[over], "reason", reason)
	}
}

// take returns a user's row, which is in no list until putBack. t.mu is held.
func (t *Table) take(id ID) *Row {
	r := t.rows[id.Kind][id.Name]
	switch {
	case r == nil:
		r = &Row{kind: id.Kind, name: id.Name}
		t.rows[id.Kind][id.Name] = r
	case r.connections == 0:
		t.listOf(r).remove(r)
	}
	return r
}

// putBack makes a user without connections the newest idle one, and forgets the oldest if there are too many. t.mu is held.
func (t *Table) putBack(r *Row, now time.Time) {
	if r.connections > 0 {
		return
	}
	list := t.listOf(r)
	list.add(r)
	if oldest := list.oldest; list.size > maxIdle {
		list.remove(oldest)
		delete(t.rows[oldest.kind], oldest.name)
		t.completeSince = now
	}
}

func (t *Table) listOf(r *Row) *idleList {
	if r.kind == Addr {
		return &t.guests
	}
	return &t.named
}

// indexOf returns the place of a reason in t.reasons. t.mu is held.
func (t *Table) indexOf(reason protocol.CloseReason) uint8 {
	at := slices.Index(t.reasons, reason)
	if at < 0 {
		at = min(len(t.reasons), math.MaxUint8)
		t.reasons = append(t.reasons[:at], reason)
	}
	return uint8(at)
}

// idleList orders the users without a connection. Unlike container/list, it needs no allocation beside the row.
type idleList struct {
	oldest, newest *Row
	size           int
}

func (l *idleList) add(r *Row) {
	if l.newest == nil {
		l.oldest = r
	} else {
		l.newest.newer = r
	}
	r.older, l.newest = l.newest, r
	l.size++
}

func (l *idleList) remove(r *Row) {
	if r.older == nil {
		l.oldest = r.newer
	} else {
		r.older.newer = r.newer
	}
	if r.newer == nil {
		l.newest = r.older
	} else {
		r.newer.older = r.older
	}
	r.older, r.newer = nil, nil
	l.size--
}
