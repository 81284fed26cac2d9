package feed

import (
	"strings"

	"github.com/pushd/pushd/broker/internal/matching"
	"github.com/pushd/pushd/broker/internal/segment"
)

// interest is one topic or pattern that a feed asks for.
type interest struct {
	selector string
	readers  int  // that follow it
	idle     int  // ticks without a reader
	told     bool // the source has been told
	dropped  bool

	known   bool   // the source has answered: all matching events after since, up to the position of the feed, are in the tail
	since   uint64 // see known
	counted bool   // last, deleted and ended are known; only for a single topic
	last    uint64 // offset of the topic's last event up to the feed's position
	deleted bool   // the topic is deleted
	ended   bool   // the topic has ended

	records []*segment.Record // of a pattern: its records after since, oldest first

	waiting map[Reader]struct{} // readers that wait until the interest is known
}

// interests are what a feed asks its source for.
type interests struct {
	Selectors[*interest]
	bytes   int // the cost of all selectors
	idle    map[*interest]struct{}
	asked   []*interest // the source has been told but has not answered yet, in this order
	added   []*interest // the source has to be told
	removed []string    // the source has to be told, too
}

// full reports whether there is no room for more selectors. Readers that come then are served by a catch-all.
func (in *interests) full(limit int) bool {
	return len(in.All) >= limit || in.bytes >= maxSelectorBytes
}

// cost returns the bytes that a selector takes at the feed's source, besides the entry that [MaxSelectors] bounds.
func cost(selector string) int {
	if strings.Contains(selector, "*") {
		return len(selector) + matching.Cost(selector)
	}
	return len(selector)
}

// catchAll returns the interest that stands for a selector when there are too many.
func catchAll(selector string) string {
	if strings.HasPrefix(selector, "$") {
		return EverySystemTopic
	}
	return everyTopic
}

// add counts a reader of a selector.
func (in *interests) add(selector string) {
	i := in.All[selector]
	if i == nil {
		i = &interest{selector: selector}
		in.Put(selector, i)
		in.bytes += cost(selector)
		in.added = append(in.added, i)
	}
	if i.readers++; i.readers == 1 {
		i.idle = 0
		delete(in.idle, i)
	}
}

// leave removes a reader from a selector. The interest stays for a while, since readers often come back.
func (in *interests) leave(selector string, r Reader) {
	i := in.All[selector]
	if i == nil {
		return
	}
	delete(i.waiting, r)
	if i.readers--; i.readers == 0 {
		if in.idle == nil {
			in.idle = map[*interest]struct{}{}
		}
		in.idle[i] = struct{}{}
	}
}

// sweep drops the interests that had no reader for IdleTicks ticks.
func (in *interests) sweep() {
	for i := range in.idle {
		if i.idle++; i.idle > IdleTicks {
			in.drop(i)
		}
	}
}

func (in *interests) drop(i *interest) {
	delete(in.idle, i)
	in.Remove(i.selector)
	in.bytes -= cost(i.selector)
	if i.dropped = true; i.told {
		in.removed = append(in.removed, i.selector)
	}
}

// askAll lists all selectors for a new source.
func (in *interests) askAll() (selectors []string) {
	in.asked, in.added, in.removed = nil, nil, nil
	for selector, i := range in.All {
		i.told = true
		in.asked = append(in.asked, i)
		selectors = append(selectors, selector)
	}
	return selectors
}

// askMore lists the changes that the source has not been told of, as many as fit into one call. Removed selectors come
// first, since they may have been added again. While too many answers are outstanding, nothing is added.
func (in *interests) askMore() (add, remove []string) {
	n := min(len(in.removed), maxChange)
	remove, in.removed = in.removed[:n:n], in.removed[n:]
	for len(in.removed) == 0 && len(in.added) > 0 && len(add) < maxChange && len(in.asked) < 2*MaxSelectors {
		i := in.added[0]
		in.added[0], in.added = nil, in.added[1:]
		if i.dropped {
			continue
		}
		i.told = true
		in.asked = append(in.asked, i)
		add = append(add, i.selector)
	}
	return add, remove
}

// answer handles the source's answer about the selector that was asked for first, and returns the readers that waited
// for it. gap says that the feed lacks events before this answer. ok is false if no answer was expected.
func (in *interests) answer(a Answer, gap bool) (waiting map[Reader]struct{}, ok bool) {
	if len(in.asked) == 0 {
		return nil, false
	}
	i := in.asked[0]
	in.asked[0], in.asked = nil, in.asked[1:]
	if !i.known || gap {
		i.since = a.Since
	}
	i.known, i.counted, i.last, i.deleted, i.ended = true, a.Counted, a.Last, a.Deleted, a.Ended
	waiting, i.waiting = i.waiting, nil
	return waiting, true
}

// skipTo notes that the feed goes on at a position and lacks what came before.
func (in *interests) skipTo(position uint64) {
	for _, i := range in.All {
		i.since, i.counted = max(i.since, position), false
	}
}
