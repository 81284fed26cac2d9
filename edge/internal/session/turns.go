package session

// takeTurns lets the subscriptions write until the socket is full again. The next round
// starts where this one stops, so no subscription waits for the backlog of another.
func (s *Session) takeTurns() {
	for sub := range s.all {
		if s.conn.Backlog() > 0 {
			s.rotateTo(sub)
			return
		}
		sub.resume()
	}
}

// rotateTo moves the subscriptions before first to the end of the list.
func (s *Session) rotateTo(first *subscription) {
	cut := &s.subscriptions
	for *cut != first {
		cut = &(*cut).next
	}
	*cut = nil
	last := first
	for last.next != nil {
		last = last.next
	}
	last.next, s.subscriptions = s.subscriptions, first
}

// Unsent iterates over the IDs of the subscriptions that have read events and not sent them yet.
func (s *Session) Unsent(yield func(id *uint64) bool) {
	for sub := range s.all {
		if (sub.HasUnsent() || sub.HasDropped()) && !yield(sub.id) {
			return
		}
	}
}
