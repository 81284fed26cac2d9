package subscriber

import (
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A doubt records that a deferred gap may go unreported. The subscription itself reports it, as a gap of unknown range
// for each selector. It waits until the cursor has passed the deferral, so that one report covers all pages up to there.

func isDoubt(m wire.RemovedMark) bool { return isDeferral(m) && m.Fingerprint == markDoubt }

// withDoubt adds a doubt unless there is one, so that its report is never postponed.
func (list removedMarks) withDoubt(partition uint16, position uint64) removedMarks {
	if slices.ContainsFunc(list, isDoubt) {
		return list
	}
	return append(list, wire.RemovedMark{Fingerprint: markDoubt, Partition: partition, Position: position})
}

// condensed returns a copy in which one doubt stands for all deferrals.
func (list removedMarks) condensed() (short removedMarks) {
	var last wire.RemovedMark
	for _, m := range list {
		if !isDeferral(m) || isDoubt(m) {
			short = append(short, m)
		} else if m.Position > last.Position {
			last = m
		}
	}
	if last.Position == 0 {
		return short
	}
	return short.withDoubt(last.Partition, last.Position)
}

// isDoubtDue reports whether a subscription has a doubt to report.
func (r *readState) isDoubtDue(upToDate bool) bool {
	i := slices.IndexFunc(r.removed, isDoubt)
	return i >= 0 && r.begun && (upToDate || r.options.has(failsOnGap) || isReached(r.removed[i], r.cursors))
}

// reportDoubt ends a page with the gaps of a doubt that is due. Only the cursor of the last gap is free of the doubt.
func (r *readState) reportDoubt(b *page) error {
	if !r.isDoubtDue(b.UpToDate) {
		return nil
	}
	if r.options.has(failsOnGap) {
		return protocol.EventsGone.Errorf("an unknown number of events may have expired; resume without on_gap=error, or use another start position")
	}
	for i, s := range r.selectors {
		if i == len(r.selectors)-1 {
			r.removed = slices.DeleteFunc(r.removed, isDoubt)
		}
		b.Items = append(b.Items, Item{Gap: &protocol.Gap{Topic: s.String(), Reason: protocol.GapExpired}, Cursor: r.cursorText()})
	}
	return nil
}
