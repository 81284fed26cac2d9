package progress

import "math"

// Parts of a [Budget], in quarters.
const (
	freeQuarters    = 1 // any reader may open events while fewer are open in all,
	workingQuarters = 3 // and a working one while fewer than these are
	sharedQuarters  = 1 // are divided among the readers, each of which can always use its share
)

const _ = uint(4 - workingQuarters - sharedQuarters)

// minShare is what a reader may keep open however many others there are.
const minShare = 16

// Budget limits the open events of all readers of a node. It never closes one, so restored readers can exceed it until
// they have finished some. The zero value has no limit.
type Budget struct {
	Limit int // events; 0: none

	open    int
	readers int
	busy    int // readers with open events
}

// Scarce reports whether the budget limits any reader. b may be nil.
func (b *Budget) Scarce() bool { return b != nil && b.Limit > 0 && b.open >= b.quarters(freeQuarters) }

// Busy returns the number of readers that have open events.
func (b *Budget) Busy() int { return b.busy }

func (b *Budget) quarters(n int) int { return b.Limit / 4 * n }

// share returns what each reader may keep open. Those that came early have larger shares than later ones, so the sum can
// reach the limit. Then the idle readers count too, since they may come next.
func (b *Budget) share() int {
	sharers := b.busy
	if b.open >= b.Limit {
		sharers = b.readers
	}
	return max(b.quarters(sharedQuarters)/max(sharers, 1), minShare)
}

// count notes that the number of a reader's open events has changed. b may be nil.
func (b *Budget) count(before, after int) {
	if b != nil {
		b.open += after - before
		b.busy += min(after, 1) - min(before, 1)
	}
}

// Join makes the reader share a budget. It precedes [Reader.Restore].
func (r *Reader) Join(b *Budget) {
	r.budget = b
	b.readers++
}

// Leave returns the reader's open events to its budget.
func (r *Reader) Leave() {
	if r.budget != nil {
		r.budget.count(len(r.Open), 0)
		r.budget.readers--
		r.budget = nil
	}
}

// Allowance returns how many events the budget lets the reader keep open now.
func (r *Reader) Allowance() int {
	b := r.budget
	if !b.Scarce() {
		return math.MaxInt32
	}
	s, most := r.Owner.Settings(), b.share()
	if !s.Working {
		return most
	}
	if !r.Leasing { // a webhook's read-ahead takes far less than its connections
		most = max(most, s.ReadAhead)
	}
	return max(most, len(r.Open)+b.quarters(workingQuarters)-b.open)
}

// maySearch reports whether the reader may open events beyond its read-ahead, in search of one that its endpoint accepts.
// When an outage begins, all its webhooks still count as working, so they search only within their shares.
func (r *Reader) maySearch() bool { return !r.budget.Scarce() || len(r.Open) < r.budget.share() }

// HeldBack reports whether the reader is behind the log and the budget lets it open no more events.
func (r *Reader) HeldBack() bool { return !r.Tail && len(r.Open) >= r.Allowance() }
