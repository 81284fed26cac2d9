package scheduled

import (
	"sync"
	"time"

	"github.com/google/btree"

	"github.com/pushd/pushd/protocol/wire"
)

type index = btree.BTreeG[*Item]

// Set has a partition's pending events.
type Set struct {
	byName, byDue *index
	bytes         int
	shares        shares
	lastSeq       uint64
	used          bool

	cloning sync.Mutex // cloning writes to an index, and several readers may do it at once
}

// New returns an empty set.
func New() *Set {
	return &Set{byName: btree.NewG(treeDegree, lessByName), byDue: btree.NewG(treeDegree, lessByDue), shares: shares{}}
}

// Read returns the set that [View.Write] has encoded. The caller checks r.Err.
func Read(r *wire.BinaryReader) *Set {
	s := New()
	s.lastSeq, s.used = r.Uvarint(), true
	for item := readItem(r); item != nil; item = readItem(r) {
		s.insert(item)
	}
	return s
}

// MarkUsed records that the partition's log has a [Step], even if that stored nothing.
func (s *Set) MarkUsed() { s.used = true }

// Used reports whether the partition needs the formats of scheduled events. That stays so when the set is empty again.
func (s *Set) Used() bool { return s.used }

// Get returns the pending event of a name, or nil.
func (s *Set) Get(name Name) *Item {
	item, _ := s.byName.Get(&Item{Name: name})
	return item
}

// HasRoom reports whether an item may be stored under a limit in bytes: the other items have not reached the limit, or
// it replaces one that is no smaller.
func (s *Set) HasRoom(item *Item, limit int) bool {
	if s.bytes < limit {
		return true
	}
	old := s.Get(item.Name)
	return old != nil && (s.bytes-old.Size() < limit || item.Size() <= old.Size())
}

// Put gives an item the next sequence number and stores it, in place of the one with its name.
func (s *Set) Put(item *Item) {
	s.lastSeq++
	item.Seq = s.lastSeq
	s.insert(item)
}

func (s *Set) insert(item *Item) {
	if old, replaced := s.byName.ReplaceOrInsert(item); replaced {
		s.byDue.Delete(old)
		s.count(old, -1)
	}
	s.byDue.ReplaceOrInsert(item)
	s.count(item, 1)
}

// Remove removes an item that is in the set.
func (s *Set) Remove(item *Item) {
	s.byName.Delete(item)
	s.byDue.Delete(item)
	s.count(item, -1)
}

// RemoveTopic removes a topic's events, and reports whether it had any.
func (s *Set) RemoveTopic(topic string) bool {
	var items []*Item
	s.byName.AscendRange(&Item{Name: Name{Topic: topic}}, &Item{Name: Name{Topic: topic + "\x00"}}, func(item *Item) bool {
		items = append(items, item)
		return true
	})
	s.removeAll(items, func(other string) bool { return other != topic })
	return len(items) > 0
}

// Keep removes the events of all topics but those that the partition owns.
func (s *Set) Keep(owns func(topic string) bool) {
	var foreign []*Item
	s.byName.Ascend(func(item *Item) bool {
		if !owns(item.Topic) {
			foreign = append(foreign, item)
		}
		return true
	})
	s.removeAll(foreign, owns)
}

// removeAll removes items, which are those whose topics are not kept. If they are many, rebuilding the indexes is faster.
func (s *Set) removeAll(items []*Item, keeps func(topic string) bool) {
	if rebuildFactor*len(items) <= s.byName.Len()-len(items) {
		for _, item := range items {
			s.Remove(item)
		}
		return
	}
	for _, item := range items {
		s.count(item, -1)
	}
	s.byName, s.byDue = filter(s.byName, lessByName, keeps), filter(s.byDue, lessByDue, keeps)
}

func filter(all *index, less btree.LessFunc[*Item], keeps func(topic string) bool) *index {
	kept := btree.NewG(treeDegree, less)
	all.Ascend(func(item *Item) bool {
		if keeps(item.Topic) {
			kept.ReplaceOrInsert(item)
		}
		return true
	})
	return kept
}

// Due returns the first events that are due at a time, in the order of their publication.
func (s *Set) Due(now int64, most Budget) (items []*Item) {
	s.byDue.Ascend(func(item *Item) bool {
		if item.Due > now || !most.Take(item) {
			return false
		}
		items = append(items, item)
		return true
	})
	return items
}

// Stats describe a set at some time.
type Stats struct {
	Used          bool // see [Set.Used]
	Events, Bytes int
	HasDue        bool
	Lateness      time.Duration // for how long the next event has been both stored and due
}

// Stats describes the set at the time now.
func (s *Set) Stats(now int64) Stats {
	stats := Stats{Used: s.used, Events: s.byName.Len(), Bytes: s.bytes}
	if next, ok := s.byDue.Min(); ok && next.Due <= now {
		stats.HasDue, stats.Lateness = true, time.Duration(max(0, now-max(next.Due, next.stored)))
	}
	return stats
}
