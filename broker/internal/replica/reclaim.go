package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol/sleep"
)

// Sizes for segments of [defaultSegmentBytes]. [Replica.scaled] adapts them to others.
const (
	compactMargin = defaultSegmentBytes / 32    // free bytes that a compaction leaves
	leastGarbage  = defaultSegmentBytes / 16    // that is worth an early compaction,
	lastGarbage   = defaultSegmentBytes / 256   // and on a full disk
	idleGarbage   = defaultSegmentBytes * 9 / 8 // that stays while space is ample: more than a segment, which may yet expire as a whole
	mergedBytes   = defaultSegmentBytes / 2     // of a merged segment, at most
	ampleSpace    = defaultSegmentBytes * 16    // above twice the disk's minimum
	restRate      = defaultSegmentBytes / 256   // bytes of housekeeping that earn a second of rest
)

const (
	replacedKeep = 5 * time.Second // for which replaced files wait, so that several share one snapshot
	pressureKeep = 5 * time.Second // for which a disk still counts as tight, so that reclaiming runs to its end
	reclaimRetry = time.Second     // after an error, and between two rewrites of the active segment
	mergeAbove   = 8               // segments of a partition, above which small ones are merged

	removeRest         = 3 // times the duration of a file's removal
	maxRemoveRest      = 250 * time.Millisecond
	defaultRewriteRate = 32 << 20 // bytes per second
)

// Disk is the part of a partition's log that shares the disk with the segments.
type Disk interface {
	Snapshot() error                    // returns when the snapshot is committed, or [fs.ErrClosed]
	Space() (free, minimum int64)       // both 0 if unknown
	QuorumSpace() (free, minimum int64) // of the fullest disk of the quorum that has the most room; it does not block
	Writable() error                    // nil unless the disk has no room for new events
	Shrink()                            // starts to free the space of entries that are no longer needed
	Erase()                             // starts to remove every copy of the entries that the last snapshot covers
	ErasedBefore() time.Time            // a time before which all calls of Erase have had their effect
}

// Reclaimer seals, compacts, merges and erases the segments of one replica. It needs neither a quorum nor new events.
type Reclaimer struct {
	partition *Replica
	rate      int // bytes per second that are written to divide segments after a split
	logger    *slog.Logger
	log       Disk // of the current turn
	eraser    eraser

	tightAt       time.Time // when the disk was last seen nearly full
	endedAt       time.Time // when the active segment was last ended
	replacedSince time.Time // since when replaced files have waited for a snapshot; zero if none do
	failedAt      time.Time
	divided       int64 // bytes that the current turn has copied after a split
	lastProblem   string
}

// NewReclaimer returns the reclaimer of a replica. A rate of 0 means 32 MiB per second.
func NewReclaimer(p *Replica, rate int, logger *slog.Logger) *Reclaimer {
	return &Reclaimer{partition: p, rate: cmp.Or(rate, defaultRewriteRate), logger: logger}
}

// Tidy seals and compacts segments beside a log that is not a [Disk].
func (r *Reclaimer) Tidy() { r.logProblem(r.partition.tidySegments()) }

// logProblem logs an error, unless it is the same as the last one.
func (r *Reclaimer) logProblem(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != r.lastProblem && err != nil {
		r.logger.Error("cannot seal, compact or erase segments; retrying", "partition", r.partition.id, "err", err)
	}
	r.lastProblem = text
}

// Turn takes a turn. If that divided a segment after a split, it then rests, without holding a lock, so that the
// node keeps to its rewrite rate and leaves even a slow disk idle half of the time. A nearly full disk gets no rest.
func (r *Reclaimer) Turn(ctx context.Context, log Disk) (more bool) {
	began := time.Now()
	r.log, r.divided = log, 0
	if more = r.turn(began); r.divided > 0 && began.Sub(r.tightAt) >= pressureKeep {
		took := time.Since(began)
		sleep.For(ctx, max(took, time.Duration(r.divided)*time.Second/time.Duration(r.rate)-took))
	}
	return more
}

// turn does a bounded amount of work, and reports whether more is waiting.
func (r *Reclaimer) turn(now time.Time) (more bool) {
	if until := r.partition.retainUntil.Load(); now.Sub(r.failedAt) < reclaimRetry || until != nil && now.Before(*until) {
		return false
	}
	sealErr := r.partition.sealAll()
	if free, minimum := r.space(); sealErr == nil && free >= 2*minimum && r.partition.policies.finishing.Load() > 0 {
		return false // what is copied now may be garbage in a moment
	}
	r.partition.update(paced, r.partition.advanceReleases)
	compacted, compactErr := r.compactOne(now)
	erasing, eraseErr := r.eraser.step(r, now)
	err := errors.Join(sealErr, compactErr, eraseErr, r.endLarge(), r.dropReplaced(now))
	if err != nil {
		r.failedAt = now
	}
	if !errors.Is(err, ErrGone) {
		r.logProblem(err)
	}
	return err == nil && (compacted || erasing)
}

// space returns the free bytes and the minimum. A disk that does not report them is never full.
func (r *Reclaimer) space() (free, minimum int64) {
	if free, minimum = r.log.Space(); minimum == 0 {
		free = math.MaxInt64
	}
	return free, minimum
}

// isAmple reports whether the disk has so much room that garbage may stay in order to save writes.
func (r *Reclaimer) isAmple() bool {
	free, minimum := r.space()
	return free > max(4*minimum, 2*minimum+r.partition.scaled(ampleSpace))
}

// restFor returns how long work that writes so many bytes waits while space is ample.
func (r *Reclaimer) restFor(bytes int64) time.Duration {
	return min(time.Duration(bytes/r.partition.scaled(restRate))*time.Second, maxEraseRest)
}

// largestSegment returns the size up to which a segment's copy will fit once backlogs have made the disk short. It is below
// that of a full segment only on a small disk.
func (r *Reclaimer) largestSegment() int64 {
	if !r.partition.Policies().hasHolders() {
		return math.MaxInt64
	}
	free, minimum := r.space()
	return max(minimum/4, free/16, r.partition.scaled(compactMargin))
}

// endLarge ends the active segment at [Reclaimer.largestSegment], or when the node needs the memory of its index.
func (r *Reclaimer) endLarge() error {
	p, largest := r.partition, r.largestSegment()
	active := p.growing()
	economizes := p.budget.Economizes()
	if active == nil || largest >= p.segmentBytes && !economizes {
		return nil
	}
	p.mu.Lock()
	large := p.hasSegment(active) && active == p.segments[len(p.segments)-1] &&
		(largest < p.segmentBytes && active.Size >= largest || economizes && !active.Sealed() && active.Len()*indexBytes >= largeIndexBytes)
	if large {
		active.End()
	}
	p.mu.Unlock()
	if !large {
		return nil
	}
	return r.snapshot() // it begins the next segment
}

// compactOne compacts one segment or merges two. The fuller the disk, the less garbage is worth a copy.
func (r *Reclaimer) compactOne(now time.Time) (done bool, err error) {
	free, minimum := r.space()
	if free < 2*minimum {
		r.tightAt = now
	}
	part, least := int64(8), min(r.partition.scaled(leastGarbage), r.largestSegment()/8)
	if now.Sub(r.tightAt) >= pressureKeep {
		early := free < 4*minimum && r.partition.Policies().hasHolders() // garbage gives way before any backlog does
		due := r.garbage() > r.partition.scaled(idleGarbage) || !r.isAmple()
		list := r.cheapest(func(s *segment.Segment) bool {
			return due && s.Wasteful(compactBelow) || early && s.Sealed() && s.Size-s.LiveBytes >= max(s.Size/4, least)
		})
		if list == nil {
			list = r.smallNeighbours()
		}
		if list == nil {
			return false, nil
		}
		return true, r.rewrite(now, list...)
	}
	if r.log.Writable() != nil {
		part, least = 64, r.partition.scaled(lastGarbage)
	}
	list := r.cheapest(func(s *segment.Segment) bool {
		return s.Wasteful(compactBelow) || s.Size-s.LiveBytes >= max(s.Size/part, least) && (s.Sealed() || now.Sub(r.endedAt) >= reclaimRetry)
	})
	if list == nil {
		return false, nil
	}
	r.log.Shrink() // the log has the same events, and the copy may need the space
	err = r.rewrite(now, list...)
	r.tightAt = time.Now()
	return true, err
}

// garbage returns the bytes that compacting all wasteful segments would free.
func (r *Reclaimer) garbage() (bytes int64) {
	r.partition.mu.RLock()
	defer r.partition.mu.RUnlock()
	for _, s := range r.partition.segments {
		if s.Wasteful(compactBelow) && !s.Damaged.Load() {
			bytes += s.Size - s.LiveBytes
		}
	}
	return bytes
}

// cheapest returns, of the segments that are worth compacting, the one with the least to copy; nil if there is none.
func (r *Reclaimer) cheapest(worth func(*segment.Segment) bool) (list []*segment.Segment) {
	r.partition.mu.RLock()
	defer r.partition.mu.RUnlock()
	for _, s := range r.partition.segments {
		if worth(s) && !s.Damaged.Load() && (list == nil || s.LiveBytes < list[0].LiveBytes) {
			list = append(list[:0], s)
		}
	}
	return list
}

// smallNeighbours returns two segments to merge, nil if there are none. Each erasure ends a segment, so without merging
// their number would grow with time. A segment absorbs only a successor of at least half its size, so an event is
// copied a logarithmic number of times.
func (r *Reclaimer) smallNeighbours() []*segment.Segment {
	if r.partition.budget.Economizes() { // a merge builds the index of both in memory
		return nil
	}
	largest := min(r.partition.scaled(mergedBytes), r.largestSegment())
	r.partition.mu.RLock()
	defer r.partition.mu.RUnlock()
	all := r.partition.segments
	usable := func(s *segment.Segment) bool { return s.Sealed() && s.Live > 0 && !s.Damaged.Load() }
	for i := 1; len(all) > mergeAbove && i < len(all)-1; i++ {
		a, b := all[i-1], all[i]
		if usable(a) && usable(b) && a.Size <= 2*b.Size && a.Size+b.Size <= largest && b.Final-a.First < math.MaxUint32 {
			return []*segment.Segment{a, b}
		}
	}
	return nil
}

// rewrite replaces adjacent segments by one that has only their retained records.
func (r *Reclaimer) rewrite(now time.Time, list ...*segment.Segment) error {
	p, last := r.partition, list[len(list)-1]
	live, needed := 0, p.scaled(compactMargin)
	p.mu.Lock()
	active := p.hasSegment(last) && last == p.segments[len(p.segments)-1]
	if active {
		last.End()
	}
	for _, s := range list {
		live, needed = live+s.Live, needed+s.LiveBytes+s.IndexSize()
		if p.erasure.dividing {
			r.divided += s.LiveBytes
		}
	}
	p.mu.Unlock()
	if active {
		r.endedAt = now
		if err := r.snapshot(); err != nil { // it begins the next segment, which only the apply goroutine may do
			return err
		}
	}
	if free, _ := r.space(); live > 0 && free < needed {
		return fmt.Errorf("compacting %s needs %d MiB of free disk space", last.Path, needed>>20+1)
	}
	p.files.Lock()
	defer p.files.Unlock()
	p.removeSegments(p.takeEmptySegments())
	return p.compact(list...)
}

// dropReplaced takes a snapshot if files are waiting for one to be removed.
func (r *Reclaimer) dropReplaced(now time.Time) error {
	r.partition.mu.RLock()
	waiting := len(r.partition.replaced) > 0
	r.partition.mu.RUnlock()
	if !waiting {
		r.replacedSince = time.Time{}
		return nil
	}
	if r.replacedSince.IsZero() {
		r.replacedSince = now
	}
	if now.Sub(r.replacedSince) < r.replacedWait() {
		return nil
	}
	r.replacedSince = time.Time{}
	return r.snapshot()
}

// replacedWait returns how long replaced files may wait for a snapshot that the log takes anyway. An erasure replaces
// files too quickly for a long wait.
func (r *Reclaimer) replacedWait() time.Duration {
	if r.eraser.upTo == 0 && r.isAmple() {
		return max(replacedKeep, r.restFor(r.partition.stateBytes.Load()))
	}
	if free, minimum := r.space(); free > 2*minimum+r.partition.scaled(ampleSpace) {
		return replacedKeep
	}
	return 0
}

func (r *Reclaimer) snapshot() error {
	err := r.log.Snapshot()
	if errors.Is(err, fs.ErrClosed) {
		return ErrGone
	}
	return err
}
