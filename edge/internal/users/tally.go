package users

import (
	"time"

	"github.com/pushd/pushd/protocol"
)

// mergedRows is how many of its latest entries a tally searches for a row. More users than that contend little.
const mergedRows = 8

// Link ties a connection to the user of its present request. The zero value has none.
type Link struct {
	row  *Row
	over Transport
	open bool // the row counts the connection
}

// Tally counts for the connections of one event loop.
type Tally struct {
	Table *Table

	pending []pendingCounts
}

type pendingCounts struct {
	row *Row
	Counts
}

// Begin counts a request, and ties its connection to its user.
func (y *Tally) Begin(l *Link, id ID, over Transport, now time.Time) {
	y.Close(l, "", now)
	*l = Link{row: y.Table.Visit(id, over, now), over: over}
	y.Add(l, Counts{Requests: 1})
}

// Command counts commands of a socket.
func (y *Tally) Command(l *Link, n int, now time.Time) {
	if l.open {
		l.row.see(l.over, secondOf(now))
		y.Add(l, Counts{Requests: uint32(n)})
	}
}

// Open counts a subscriber as connected, which keeps its user in the table until Close.
func (y *Tally) Open(l *Link, now time.Time) {
	if l.row != nil && !l.open {
		l.row, l.open = y.Table.open(l.row, l.over, now), true
	}
}

// Rename moves an open connection to the user that it has signed in as.
func (y *Tally) Rename(l *Link, id ID, now time.Time) {
	if !l.open || l.row.id() == id.shortened() {
		return
	}
	y.Close(l, "", now)
	l.row = y.Table.Visit(id, l.over, now)
	y.Open(l, now)
}

// Close ends what Open has begun. Only the first call counts, so a caller who knows the reason precedes one who guesses it.
// A poll has no reason.
func (y *Tally) Close(l *Link, reason protocol.CloseReason, now time.Time) {
	if !l.open {
		return
	}
	if l.over != WebSocket && l.over != SSE {
		reason = ""
	}
	l.open = false
	y.Table.close(l.row, l.over, reason, now)
}

// Add counts activity of a connection's user. It takes no lock.
func (y *Tally) Add(l *Link, c Counts) {
	if l.row == nil {
		return
	}
	for i := len(y.pending) - 1; i >= max(0, len(y.pending)-mergedRows); i-- {
		if p := &y.pending[i]; p.row == l.row {
			p.Counts = Counts{p.Requests + c.Requests, p.Published + c.Published, p.Sent + c.Sent, p.Gaps + c.Gaps}
			return
		}
	}
	y.pending = append(y.pending, pendingCounts{l.row, c})
}

// Flush updates the rows. The loop calls it after each turn.
func (y *Tally) Flush(now time.Time) {
	for _, p := range y.pending {
		p.row.Add(p.Counts, now)
	}
	clear(y.pending)
	y.pending = y.pending[:0]
}
