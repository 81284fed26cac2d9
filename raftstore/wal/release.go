package wal

import (
	"math"
	"slices"
)

// Release removes the entries of this group from the oldest segment. Entries that a snapshot covers are dropped. If
// only few others are left and the log has room, they are written again at the end of the log. Otherwise it returns
// true: the group needs a snapshot. A covered last entry without room stays where it is. A group that has stopped for
// damage outside the log (see [GroupLog.Report]) can take no snapshot, so it may copy many entries, too.
func (l *GroupLog) Release(oldest *segment) (needSnapshot bool) { return l.release(oldest, false) }

// release implements Release. shrinking says that the purpose is to gain space.
func (l *GroupLog) release(oldest *segment, shrinking bool) (needSnapshot bool) {
	l.mu.Lock()
	rest := l.dropCovered(l.within(oldest))
	var size, uncovered int64
	for _, index := range rest {
		size += l.refs[index-l.first].size
		if index > l.snapshot { // the last entry stays even if it is covered, so another snapshot would not help
			uncovered += l.refs[index-l.first].size
		}
	}
	l.mu.Unlock()
	stopped := l.isStopped()
	if size > 0 && (!l.wal.worthCopying(uncovered, shrinking, stopped) || !l.wal.mayCopy(size, oldest)) {
		return uncovered > 0
	}
	for _, index := range rest {
		l.copyForward(index, oldest)
	}
	l.wal.Kick()
	if stopped && size > 0 {
		l.wal.flush() // so many copies can begin a segment, which prompts the next call: that must not repeat them
	}
	return false
}

// isStopped reports whether the group has stopped for damage, and the log is sound. Otherwise copies would free nothing.
func (l *GroupLog) isStopped() bool {
	l.mu.Lock()
	stopped := l.broken != nil && !l.rotten
	l.mu.Unlock()
	return stopped && l.wal.Damage() == nil
}

// worthCopying reports whether a group should copy so many bytes out of one segment, rather than take a snapshot. In a
// crowded or shrinking log, the copies must take less space than they free, or the log would rewrite itself without end.
func (w *Log) worthCopying(size int64, shrinking, stopped bool) bool {
	if size > w.copyLimit() && !stopped {
		return false
	}
	w.mu.Lock()
	segments, groups := int64(len(w.segments)), int64(len(w.groups))
	w.mu.Unlock()
	if segments <= maxWALSegments && !shrinking {
		return true
	}
	withinShare := size*groups <= w.segmentBytes/copiedPart
	return withinShare || w.uncovered(stopped) <= segments*w.segmentBytes/sparsePart
}

// copyLimit returns the bytes that a group copies out of one segment, at most. Where snapshots are more frequent than by
// default, it shrinks with them.
func (w *Log) copyLimit() int64 {
	if w.trailing == 0 {
		return copyForwardBytes
	}
	return min(copyForwardBytes, w.trailing/trailingPerCopy)
}

// mayCopy reports whether the log has room for so many bytes out of a segment. Half a segment is held back for votes,
// deletions and a frame that does not fit at the end of a segment. Copies may use most of that if all the segment's
// entries fit into it, since the segment then becomes free.
func (w *Log) mayCopy(size int64, from *segment) bool {
	held := w.segmentBytes / 2
	room := w.room(held)
	return size <= room-held || from.liveBytes.Load() <= min(held, room-room/lastRoomPart)
}

// Capacity returns how many more bytes the log can take without taking space from the disk. That is none while it may
// be allocating a segment.
func (w *Log) Capacity() int64 {
	if w.pool.allocating.Load() {
		return 0
	}
	return w.unused()
}

// unused returns the bytes that the log's files have left once the pending frames are written. It is negative if those
// need another segment.
func (w *Log) unused() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	unused := w.unwritten - w.queued
	if w.pool.made.Load() > w.segments[len(w.segments)-1].number {
		unused += w.segmentBytes
	}
	return unused
}

// room returns the bytes left in the log's files, and in the segments that fit on the disk beside a margin.
func (w *Log) room(margin int64) int64 {
	room := w.unused()
	postponed := w.pool.postponed.Load()
	free, least := w.disk.Free() // last, so that a segment that is being made does not count twice
	if least == 0 {
		return math.MaxInt64
	}
	if postponed && free >= w.segmentBytes { // the commands that it waits for may in turn be waiting for the log to shrink
		room, free = room+w.segmentBytes, free-w.segmentBytes
	}
	return room + (free-margin)/w.segmentBytes*w.segmentBytes
}

// uncovered returns the bytes of the entries that no snapshot covers, of all groups or only of the stopped ones.
func (w *Log) uncovered(onlyStopped bool) (bytes int64) {
	for _, id := range w.GroupIDs() {
		if l := w.Group(id); l != nil && (!onlyStopped || l.isStopped()) {
			bytes += l.Uncovered()
		}
	}
	return bytes
}

// within returns the indexes of the entries in a segment. They may be anywhere in the log, since entries before them
// may have been copied. l.mu is held.
func (l *GroupLog) within(s *segment) []uint64 {
	var found []uint64
	left := s.live.Load() // of all groups; ours change only under l.mu
	for i := 0; i < len(l.refs) && left > 0; i++ {
		if l.refs[i].segment == s {
			found = append(found, l.first+uint64(i))
			left--
		}
	}
	return found
}

// dropCovered drops the entries that the snapshot covers, and all before them, and returns the others. The last entry
// of the log always stays. l.mu is held.
func (l *GroupLog) dropCovered(entries []uint64) (rest []uint64) {
	covered, _ := slices.BinarySearch(entries, l.snapshot+1)
	if covered == 0 {
		return entries
	}
	if cut := min(entries[covered-1]+1, l.last()); cut > l.first {
		l.cutPrefix(cut)
		l.lastLSN = l.wal.addIndex(recordPrefix, l, cut)
	}
	stay, _ := slices.BinarySearch(entries, l.first)
	return entries[stay:]
}

// copyForward writes an entry of the segment again at the end of the log, unless it is no longer in the segment.
func (l *GroupLog) copyForward(index uint64, from *segment) {
	l.mu.Lock()
	old, _ := l.at(index)
	l.mu.Unlock()
	if old.segment != from {
		return
	}
	var e Entry
	if err := l.Get(index, &e); err != nil {
		if err != ErrNoEntry {
			l.Report(err)
		}
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now, ok := l.at(index); ok && now.lsn == old.lsn && now.segment == from {
		l.lastLSN, _ = l.wal.addEntry(recordCopy, l, &e, old.lsn)
	}
}
