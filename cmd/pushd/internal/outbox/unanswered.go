package outbox

import "maps"

// unanswered holds, by seq, the rows that were sent and got no outcome. pushd may still serve such a request, and would
// store a row after its replacement. So a row is sent as it was until it has an outcome, and only then as it is now.
//
// A row that is no longer pending is not sent again, because another relay may have published its replacement.
type unanswered map[int64]row

// restore puts the rows that were sent in the place of those that were read.
func (u unanswered) restore(rows []row) {
	for i := range rows {
		if sent, ok := u[rows[i].seq]; ok {
			sent.denied = rows[i].denied
			rows[i] = sent
		}
	}
}

// record follows the publishing of rows.
func (u unanswered) record(rows []row) {
	for _, r := range rows {
		switch {
		case !r.sent:
		case r.hasOutcome():
			delete(u, r.seq)
		default:
			r.sent = false
			u[r.seq] = r
		}
	}
}

// prune forgets the rows that a poll would have read if they were pending. more says that it has reached a limit.
func (u unanswered) prune(polled []row, more bool) {
	if len(u) == 0 {
		return
	}
	pending, last := make(map[int64]bool, len(polled)), int64(0)
	for i := range polled {
		last = polled[i].seq
		pending[last] = true
	}
	maps.DeleteFunc(u, func(seq int64, _ row) bool { return !pending[seq] && (!more || seq < last) })
}
