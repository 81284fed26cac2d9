package attemptlog

import "time"

// batch is the records of one webhook that were saved together, and so have the same totals.
type batch struct {
	counted  uint64 // attempts that its totals add
	listed   uint64 // attempts in its records
	firstEnd int64  // when the first of those ended, in Unix nanoseconds
}

// batches restores the drop times while a file is read. It holds each history's latest batch, unless that has ended with
// its drop time. For an old batch without one, it estimates the time.
type batches map[*history]*batch

// note is called before a record is applied to its history.
func (all batches) note(h *history, r *record) {
	if r.totals != h.totals {
		all.estimate(h)
	}
	if dropped, ok := r.dropTime(); ok {
		h.dropped = max(h.dropped, dropped)
		delete(all, h)
		return
	}
	if all[h] == nil {
		all[h] = &batch{counted: r.totals.Attempts - min(h.totals.Attempts, r.totals.Attempts)}
	}
	all[h].add(r.attempts)
}

// finish is called after the last record.
func (all batches) finish() {
	for h := range all {
		all.estimate(h)
	}
}

// estimate ends a history's batch. The totals omit resends, so a batch of the largest size may lack attempts even if its
// numbers agree. Attempts are added as they end, so the missing ones began before the batch's first one ended.
func (all batches) estimate(h *history) {
	if b := all[h]; b != nil && (b.listed < b.counted || b.listed >= undatedBatch) {
		h.dropped = max(h.dropped, b.firstEnd)
	}
	delete(all, h)
}

func (b *batch) add(attempts []byte) {
	if b.listed == 0 && len(attempts) > 0 {
		first, _, _ := cutEntry(attempts)
		b.firstEnd = first.at + (first.tookMS+1)*int64(time.Millisecond) // the duration was rounded down
	}
	for ; len(attempts) > 0; attempts = attempts[firstSize(attempts):] {
		b.listed++
	}
}
