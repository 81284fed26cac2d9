package users

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// rowsPerLock is how many rows a query visits before it lets the event loops in.
const rowsPerLock = 512

// candidate is a row with the figure that it is sorted by.
type candidate struct {
	row  *Row
	rank uint64
}

// List returns the first users of a query, without their nodes. Given names, it looks only at the users with those.
func (t *Table) List(q protocol.UserQuery, names []string, now time.Time) protocol.UserList {
	if q.Sub != "" {
		names = []string{q.Sub}
	}
	var rows []*Row
	if len(names) > 0 {
		rows = t.rowsNamed(names)
	} else {
		rows = t.allRows()
	}
	ranked := make([]candidate, len(rows))
	for i, r := range rows {
		ranked[i] = candidate{r, r.rank(q.Sort, secondOf(now))}
	}
	slices.SortFunc(ranked, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), strings.Compare(a.row.name, b.row.name), cmp.Compare(a.row.kind, b.row.kind))
	})
	list := protocol.UserList{Users: []protocol.User{}}
	for _, c := range ranked[:min(len(ranked), cmp.Or(q.Limit, protocol.DefaultPageEvents))] {
		list.Users = append(list.Users, t.describe(c.row, secondOf(now)))
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	list.CompleteSince = t.completeSince.UTC()
	return list
}

func (t *Table) rowsNamed(names []string) (rows []*Row) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		name = ID{Name: name}.shortened().Name
		t.mu.RLock()
		for _, byName := range t.rows {
			if r := byName[name]; r != nil {
				rows = append(rows, r)
			}
		}
		t.mu.RUnlock()
	}
	return rows
}

// allRows returns every row that is in the table from the call until its return, and may return others.
func (t *Table) allRows() (rows []*Row) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, byName := range t.rows {
		for _, r := range byName {
			rows = append(rows, r)
			if len(rows)%rowsPerLock == 0 {
				t.mu.RUnlock()
				t.mu.RLock()
			}
		}
	}
	return rows
}

func (r *Row) rank(by protocol.UserSort, now second) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return by.Rank(r.recentAt(now), r.lastSeen.time())
}

func (t *Table) describe(r *Row, now second) protocol.User {
	t.mu.RLock()
	defer t.mu.RUnlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	u := protocol.User{
		UserID: r.id().public(), Connections: int(r.connections),
		UserActivity: protocol.UserActivity{Requests: r.requests, Published: r.published, Sent: r.sent}, Gaps: uint64(r.gaps), Recent: r.recentAt(now),
		LastSeen: r.lastSeen.time(), LastSent: r.lastSent.time(),
	}
	for over, name := range transportNames {
		if r.transports&(1<<over) != 0 {
			u.Transports = append(u.Transports, name)
		}
	}
	if r.closed != 0 {
		u.LastClose = &protocol.UserClose{Time: r.closed.time(), Transport: transportNames[r.closedTransport], Reason: t.reasons[r.closedReason]}
	}
	return u
}
