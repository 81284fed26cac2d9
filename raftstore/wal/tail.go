package wal

import (
	"maps"
	"slices"
	"sync/atomic"
)

// tailEntry is an entry in memory.
type tailEntry struct {
	Entry
	stamp int64 // bytes that all groups had appended before it
}

// tailBudget shares nodeTailBytes among the groups. Up to tailBytes, a group keeps its equal share, and beyond that the
// entries that are among the node's newest nodeTailBytes. The broker shares its memory for events by the same rule.
type tailBudget struct {
	appended atomic.Int64 // bytes, of all groups
	groups   atomic.Int64 // at the last sweep
	swept    int64        // owned by the writer: appended at the last sweep
}

// keeps reports whether a tail of a size may keep its oldest entry.
func (b *tailBudget) keeps(bytes int64, oldest *tailEntry) bool {
	return bytes <= tailBytes && (bytes*b.groups.Load() <= nodeTailBytes || b.appended.Load()-oldest.stamp <= nodeTailBytes)
}

// sweepTails trims all tails after every tailSweepBytes, since an idle group does not trim its own. The writer calls it.
func (w *Log) sweepTails() {
	appended := w.tails.appended.Load()
	if appended-w.tails.swept < tailSweepBytes {
		return
	}
	w.tails.swept = appended
	w.mu.Lock()
	groups := slices.Collect(maps.Values(w.groups))
	w.mu.Unlock()
	w.tails.groups.Store(int64(len(groups)))
	for _, l := range groups {
		l.mu.Lock()
		l.trimTail()
		l.mu.Unlock()
	}
}

// pushTail adds the newest entry. l.mu is held.
func (l *GroupLog) pushTail(e *Entry) {
	size := entrySize(e)
	stamp := l.wal.tails.appended.Add(size) - size
	l.tail = append(l.tail, tailEntry{*e, stamp})
	l.tailBytes += size
}

func entrySize(e *Entry) int64 {
	return int64(recordHeaderSize + entryHeaderSize + len(e.Extensions) + len(e.Data))
}

// trimTail limits the size of the tail. The last entry stays in it, as do those that are not on disk yet. l.mu is held.
func (l *GroupLog) trimTail() {
	before := len(l.tail)
	for len(l.tail) > 1 && !l.wal.tails.keeps(l.tailBytes, &l.tail[0]) && l.refs[len(l.refs)-len(l.tail)].segment != nil {
		l.dropTailFront()
	}
	l.tailDropped += before - len(l.tail)
	if l.tailDropped > 2*len(l.tail)+1024 { // or an idle group keeps the whole array
		l.tail, l.tailDropped = slices.Clone(l.tail), 0
	}
}

func (l *GroupLog) dropTailFront() {
	l.tailBytes -= entrySize(&l.tail[0].Entry)
	l.tail[0] = tailEntry{}
	l.tail = l.tail[1:]
}
