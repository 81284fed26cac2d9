package wal

import (
	"math"
	"slices"
	"time"
)

// Purge removes the files that the log had written when the purge began, and with them the bytes of all dropped
// entries. One goroutine at a time uses the purges of a log, and not after Close.
type Purge struct {
	log   *Log
	after uint64 // the active segment when the purge began
	below uint64 // segments with lower numbers are removed; 0 until Rotate succeeds

	shrinks bool // its purpose is to gain space, not to erase
}

// PurgeAll begins a purge that includes the active segment.
func (w *Log) PurgeAll() *Purge {
	w.dropped.Store(false)
	w.pool.discardBelow(math.MaxUint64)
	writeFrame(w, false) // pending copies of old entries must not reach a segment that stays
	return &Purge{log: w, after: w.current().number}
}

// PurgeInactive begins a purge that keeps the active segment, and so needs no new one.
func (w *Log) PurgeInactive() *Purge {
	active := w.current().number
	w.pool.discardBelow(max(active, w.pool.reuseFrom.Load()))
	return &Purge{log: w, below: active, shrinks: true}
}

// HoldsDropped reports whether the files may contain entries of a dropped group, and no PurgeAll has begun since.
func (w *Log) HoldsDropped() bool { return w.dropped.Load() }

// Rotate moves the log on towards a newly created file, since a recycled one still contains old bytes. It reports
// whether the log has reached one. It does not wait for the file to be prepared: call it until it returns true.
func (p *Purge) Rotate() bool {
	if !p.rotated() {
		writeFrame(p.log, true)
	}
	return p.rotated()
}

func (p *Purge) rotated() bool {
	if s := p.log.current(); p.below == 0 && s.number > p.after && !s.recycled {
		p.below = s.number
		p.log.pool.discardBelow(s.number)
	}
	return p.below != 0
}

// Needed reports whether Release would drop entries that followers need: those after a snapshot that is being sent,
// or those that continue the log of a follower at one of the given indexes.
func (p *Purge) Needed(l *GroupLog, followers []uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	needs := func(index uint64) bool {
		r, ok := l.at(max(index, l.first))
		return ok && index+1 >= l.first && index < l.last() && r.segment != nil && r.segment.number < p.below
	}
	return slices.ContainsFunc(followers, needs) || time.Now().Before(l.keptUntil) && needs(l.kept)
}

// Release applies [GroupLog.Release] to the segments of the purge.
func (p *Purge) Release(l *GroupLog) (needSnapshot bool) {
	return slices.ContainsFunc(p.remaining(), l.Release)
}

// Advance empties the segments of the purge in order, and returns the result of [Purge.Done]. It calls move for each
// group and segment: release applies [GroupLog.Release] to them. It stops at a segment that keeps entries. Segments are
// freed in order, so copies out of later ones would only take space.
func (p *Purge) Advance(move func(l *GroupLog, release func() (needSnapshot bool))) (done bool) {
	for _, s := range p.remaining() {
		for _, id := range p.log.GroupIDs() {
			if l := p.log.Group(id); l != nil {
				move(l, func() bool { return l.release(s, p.shrinks) })
			}
		}
		p.log.flush() // an entry leaves the segment once its copy is durable
		if s.live.Load() > 0 {
			return false
		}
	}
	return p.Done()
}

// Done reports whether all segments of the purge have left the log.
func (p *Purge) Done() bool {
	if len(p.remaining()) > 0 {
		writeFrame(p.log, false) // the writer frees segments only after a frame
	}
	return p.below != 0 && len(p.remaining()) == 0
}

func (p *Purge) remaining() []*segment {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.log.segments), func(s *segment) bool { return s.number >= p.below })
}

// writeFrame writes the pending frame, even if it is empty, and waits for the disk.
func writeFrame(w *Log, rotate bool) {
	w.mu.Lock()
	f := w.openFrame(0)
	f.rotate = rotate
	w.mu.Unlock()
	w.Kick()
	_ = w.Wait(f.lsn) // Options.Fatal reports a failure
}

// flush waits until the records that were added so far are durable. It writes nothing else.
func (w *Log) flush() {
	w.mu.Lock()
	newest := w.sequence
	w.mu.Unlock()
	w.Kick()
	_ = w.Wait(newest) // Options.Fatal reports a failure
}

// hasReady requests a segment and reports whether next would return it at once. Only the writer calls it.
func (sp *segmentPool) hasReady(number uint64) bool {
	sp.prepare(number)
	select {
	case p := <-sp.ready:
		if p.err != nil {
			sp.asked = number - 1
			return false
		}
		sp.ready <- p
		return true
	default:
		return false
	}
}

// discardBelow has the files of segments below a number removed instead of recycled.
func (sp *segmentPool) discardBelow(number uint64) {
	sp.reuseFrom.Store(number)
	sp.jobs <- poolJob{}
}

// removeSpares removes the freed files that are too many or must not be recycled.
func (sp *segmentPool) removeSpares() error {
	limit := sp.spareLimit()
	for len(sp.free) > limit || len(sp.free) > 0 && sp.free[0].number < sp.reuseFrom.Load() {
		s := sp.free[0]
		sp.free = sp.free[1:]
		_ = s.file.Close()
		if err := sp.w.fs.Remove(s.path); err != nil {
			return err
		}
	}
	return nil
}
