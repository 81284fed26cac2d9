package topics

import (
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// minPrefixTopics is the number of topics with a pattern's prefix that are always examined by name.
const minPrefixTopics = 32

// Search describes a subscriber, to find the topics that have events or gaps for it.
type Search struct {
	Selectors []protocol.Selector // nil: any topic
	After     uint64              // the subscriber's position
	// Began and Since are as for [Removal.Before]. What was lost by then is no gap for a pattern.
	Began, Since uint64
}

// lossRange bounds what some topics have lost, and when.
type lossRange struct {
	from, upTo uint64  // positions of the events
	by         uint64  // the latest position that removed an event or ended an epoch
	at         Removal // the latest removal that has a time
}

func (r *lossRange) add(t *Topic) {
	if first := t.FirstPosition(); r.upTo == 0 || first < r.from {
		r.from = first
	}
	r.upTo, r.by, r.at = max(r.upTo, t.LostUpTo()), max(r.by, uint64(max(0, -t.RemovedAt))), max(r.at, t.Stamp())
	if epochs := t.DeletedEpochs(); len(epochs) > 0 {
		by, _ := epochs[len(epochs)-1].End()
		r.by = max(r.by, by)
	}
}

func (s *Search) mayMiss(r *lossRange) bool {
	return r.upTo > s.After && (max(r.upTo, r.by) > s.Began || !r.at.Before(s.Began, s.Since))
}

// MayHaveGap reports whether a topic that a pattern matches may have lost events for the subscriber.
func (s *Search) MayHaveGap(t *Topic) bool {
	if t.LostUpTo() <= s.After {
		return false
	}
	var r lossRange
	r.add(t)
	return s.mayMiss(&r)
}

// Concerns reports whether a topic that a pattern matches may have events or gaps for the subscriber.
func (s *Search) Concerns(t *Topic) bool {
	return t.LastPosition > s.After && t.Events() > 0 || s.MayHaveGap(t)
}

// Changed visits the topics that concern a search and match a pattern. It may visit a topic twice, and visit must not
// change it. Each topic and chunk examined is deducted from budget. Changed returns false if that runs out or visit
// returns false.
func (tt *Table) Changed(s *Search, pattern protocol.Selector, budget *int, visit func(*Topic) bool) (complete bool) {
	prefix, _, _ := strings.Cut(pattern.String(), "*")
	var scratch Topic
	examine := func(slot uint32) bool {
		*budget--
		t := tt.chunkOf(slot).view(slot, &scratch)
		return *budget >= 0 && (!s.Concerns(t) || !pattern.Match(t.Name) || visit(tt.At(slot)))
	}
	if left := max(minPrefixTopics, len(tt.chunks)/16); prefix != "" {
		for slot := range tt.slotsFrom(prefix) {
			if left == 0 || !strings.HasPrefix(tt.name(slot), prefix) {
				break
			}
			if left--; !examine(slot) {
				return false
			}
		}
		if left > 0 {
			return true
		}
	}
	probes := appendProbes(make([]uint64, 0, 8), pattern.String())
	*budget -= len(tt.chunks) / 4 // a summary costs less than a topic
	return *budget >= 0 && tt.eachActive(s, probes, examine)
}

// eachActive visits the slots that the summaries of the chunks do not rule out, until visit returns false.
func (tt *Table) eachActive(s *Search, probes []uint64, visit func(slot uint32) bool) bool {
	for i, c := range tt.chunks {
		if c == nil || c.active <= s.After || !c.names.mayHave(probes) {
			continue
		}
		packed := c.packed != nil && (c.packed.newest > s.After || s.mayMiss(&c.packed.losses))
		if !packed && c.loaded.Load() == nil {
			continue
		}
		for slot := uint32(i * ChunkSlots); slot < uint32(i+1)*ChunkSlots; slot++ {
			if (packed && c.has(slot) || c.loadedAt(slot) != nil) && !visit(slot) {
				return false
			}
		}
	}
	return true
}

// EachWithGap visits the topics for which [Search.MayHaveGap] holds and that began no later than *upTo, which visit may
// lower. It skips most topics that the selectors do not match. A topic is valid only during its visit.
func (tt *Table) EachWithGap(s *Search, upTo *uint64, visit func(*Topic)) {
	var scratch Topic
	probes := make([][]uint64, max(1, len(s.Selectors)))
	for i, selector := range s.Selectors {
		probes[i] = appendProbes(nil, selector.String())
	}
	for i, c := range tt.chunks {
		if c == nil || c.lost <= s.After || !slices.ContainsFunc(probes, c.names.mayHave) {
			continue
		}
		packed := c.packed != nil && c.packed.losses.from <= *upTo && s.mayMiss(&c.packed.losses)
		c.each(uint32(i*ChunkSlots), packed, &scratch, func(t *Topic) {
			if t.FirstPosition() <= *upTo && s.MayHaveGap(t) {
				visit(t)
			}
		})
	}
}

// EachWithGap visits the tombstones for which [Search.MayHaveGap] holds, oldest first.
func (ts *Tombstones) EachWithGap(s *Search, visit func(*Topic)) {
	if !s.mayMiss(&ts.losses) {
		return
	}
	for _, t := range ts.order {
		if s.MayHaveGap(t) && ts.ByName[t.Name] == t {
			visit(t)
		}
	}
}
