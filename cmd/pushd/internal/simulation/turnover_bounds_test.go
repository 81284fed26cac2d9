package simulation

import (
	"time"
)

const (
	logBytes   = 16 * turnoverLogSegment // above which a log frees its oldest segment
	restRate   = turnoverSegment / 256   // bytes of an erasure that earn a second of rest
	entryBytes = 200                     // per partition and step: entries without events, and its state at the start of each log segment

	smallDeletionBytes = 3 * turnoverSegment // the segments with its event and with its own record, and merges of those
)

// diskBytes returns the size of each disk, 0 if it is unlimited. Most workloads make a finite disk short of space, but
// all fit if garbage gives way.
func (p turnoverPlan) diskBytes() int64 {
	if p.disk == "unlimited" {
		return 0
	}
	retained := p.archiveBytes + 3*turnoverSegment + stepBytes*turnSteps*(4*p.lasting+p.longer)/100
	return int64(max(6*mib, (logBytes*3/2+min(p.partitions, 8)*2*turnoverSegment+2*retained)*5/4))
}

// stateBytes returns about the size of all partitions' states.
func (p turnoverPlan) stateBytes() int64 { return int64(48*p.ids + 32<<10) }

// segmentsFor bounds the partitions' files. A segment may be three quarters garbage. Each partition also has its active
// segment, a little more than one of garbage, and replaced files that wait for a routine snapshot.
func (p turnoverPlan) segmentsFor(retained int64) int64 {
	return 4*retained + int64(p.partitions)*turnoverSegment*7/2 + 3*p.stateBytes()
}

// budget returns what a node may have written by now.
func (h *turnoverHistory) budget() writes {
	p, published := h.plan, h.published
	partitions, deletions, state := int64(p.partitions), int64(len(h.removed)), p.stateBytes()
	b := writes{
		log:       published*11/10 + int64(h.steps)*partitions*entryBytes + logBytes*3/2, // new files are filled with zeros
		snapshots: published/2 + state*(1+published/logBytes),                            // a crowded log forces them
		stored:    published * 11 / 10,
	}
	if p.isMixed() { // events that outlive their segment are copied out of it, and again at each doubling by a merge
		outliving := published * int64(p.lasting+p.longer+jobsPercent) / 100
		if p.stalled != "" { // a job that is dropped lives on as a dead letter
			outliving += published * jobsPercent / 100
			b.stored += published * jobsPercent / 100
		}
		b.copied += min(6*outliving, published*2/3)
	}
	if p.fault != "none" { // a node starts without spare segments, and may receive the partitions' files
		b.log += logBytes
	}
	if p.fault == "missing follower" {
		b.snapshots += p.segmentsFor(h.mostRetained)
		b.copied += h.mostRetained
	}
	if deletions > 0 { // an erasure replaces the log's files, and then rests
		seconds := int64(time.Since(h.began) / time.Second)
		b.log += min(published, deletions*logBytes) + deletions*(3*turnoverLogSegment+partitions*turnoverLogSegment/16)
		b.snapshots += 2 * deletions * state
		each := h.mostRetained // an account has events in nearly every segment
		if p.removes != "account" {
			each = min(each, smallDeletionBytes)
		}
		b.copied += min(deletions*each, 2*h.mostRetained+seconds*partitions*restRate)
	}
	if p.disk != "unlimited" { // space comes first: few spares, early compactions, and a snapshot after each
		b.log += published * 3 / 2
		b.snapshots += 8 * state * published / turnoverSegment
		b.copied += 2*published + deletions*h.mostRetained/5
	}
	return b
}

func (h *turnoverHistory) wantAtMost(node int, what string, got, limit int64) {
	h.Helper()
	if got > limit {
		h.Errorf("WRONG: node %d: %d KiB %s, want at most %d; %d KiB were published", node, got>>10, what, limit>>10, h.published>>10)
	}
}

func (h *turnoverHistory) wantWritesWithinBudget() {
	budget := h.budget()
	for i, m := range h.meters {
		got, _ := m.read()
		h.Logf("node %d wrote %.2f times the %d KiB that were published: %+v", i, float64(got.total())/float64(h.published), h.published>>10, got)
		h.wantAtMost(i, "written to its log", got.log, budget.log)
		h.wantAtMost(i, "written in snapshots", got.snapshots, budget.snapshots)
		h.wantAtMost(i, "written to new segments", got.stored, budget.stored)
		h.wantAtMost(i, "written in compactions", got.copied, budget.copied)
	}
}

// wantLevel compares two turns. The late one may refill the log after a fault, and have an erasure that the early one lacks.
func (h *turnoverHistory) wantLevel(early, late []int64) {
	for i := range h.meters {
		limit := early[i]*5/4 + logBytes + 2*h.plan.stateBytes()
		if h.plan.deletions == "steady" {
			limit += h.mostRetained + early[i]
		}
		if h.plan.disk != "unlimited" { // it may have become short of space
			limit += 2 * early[i]
		}
		h.wantAtMost(i, "written in the late turn", late[i], limit)
	}
}

func (h *turnoverHistory) wantUseWithinBounds() {
	retained := h.retained()
	h.mostRetained = max(h.mostRetained, retained)
	for _, i := range h.up() {
		_, used := h.meters[i].read()
		h.wantAtMost(i, "of log on disk", used.log, logBytes*3/2)
		h.wantAtMost(i, "of snapshots on disk", used.snapshots, 2*h.plan.stateBytes()+int64(h.partitions)<<10)
		h.wantAtMost(i, "of segments on disk", used.segments, h.plan.segmentsFor(retained))
	}
}
