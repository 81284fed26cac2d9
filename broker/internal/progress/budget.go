package progress

import "math"

// Standing is what is known of a reader's recipient. It decides how much of a [Budget] may be used up before the reader is
// held to its share, so readers of one standing cannot take all the room of a better one.
type Standing int

// The standings, from the worst.
const (
	Failing  Standing = iota // or unknown
	Unproven                 // a webhook's endpoint blames the events, and is not known to have accepted one
	Proven                   // it has accepted one, and has since failed only in ways that left its circuit breaker closed
	Working                  // it has accepted one lately, or a consumer's workers ask for events
)

// Parts of a [Budget], in twelfths.
const (
	freeParts    = 3 // any reader may open events while fewer are open in all,
	workingParts = 9 // and a working one while fewer than these are; each lower standing above Failing has one less
	sharedParts  = 3 // are divided among the readers, each of which can always use its share
)

const (
	_ = uint(12 - workingParts - sharedParts)
	_ = uint(workingParts - int(Working-Unproven) - freeParts - sharedParts - 1) // failing readers leave room for all others
)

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
func (b *Budget) Scarce() bool { return b != nil && b.Limit > 0 && b.open >= b.parts(freeParts) }

// Busy returns the number of readers that have open events.
func (b *Budget) Busy() int { return b.busy }

func (b *Budget) parts(n int) int { return b.Limit / 12 * n }

// share returns what each reader may keep open. Those that came early have larger shares than later ones, so the sum can
// reach the limit. Then the idle readers count too, since they may come next.
func (b *Budget) share() int {
	sharers := b.busy
	if b.open >= b.Limit {
		sharers = b.readers
	}
	return max(b.parts(sharedParts)/max(sharers, 1), minShare)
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
	if s.Standing == Failing {
		return most
	}
	if s.Standing == Working && !r.Leasing { // a webhook's read-ahead takes far less than its connections
		most = max(most, s.ReadAhead)
	}
	return max(most, len(r.Open)+b.parts(workingParts-int(Working-s.Standing))-b.open)
}

// maySearch reports whether the reader may open events beyond its read-ahead, in search of one that its endpoint accepts.
// When an outage begins, all its webhooks still count as working, so they search only within their shares.
func (r *Reader) maySearch() bool { return !r.budget.Scarce() || len(r.Open) < r.budget.share() }

// HeldBack reports whether the reader is behind the log and the budget lets it open no more events.
func (r *Reader) HeldBack() bool { return !r.Tail && len(r.Open) >= r.Allowance() }

// Cramped reports whether the budget keeps the reader from opening more events of the topics that it has.
func (r *Reader) Cramped() bool { return len(r.Open) >= r.Allowance()/4*3 }
