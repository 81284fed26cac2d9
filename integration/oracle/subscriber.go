package oracle

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxLag is by how much a page that follows a cursor may be behind when it says that it is up to date.
const maxLag = time.Second

// Subscriber checks the pages of one subscription, which may start anywhere, add selectors and change nodes:
//
//   - every offset that it is owed is delivered or inside a gap;
//   - none is delivered twice, or after a gap that covered it;
//   - a gap covers something that the subscriber missed, with the exceptions that the guide names;
//   - a gap that covers a delivered event says that its start is unknown;
//   - a page with items moves the cursor, and one that is up to date leaves nothing out.
type Subscriber struct {
	Acks *Acks

	selectors []*selector
	topics    map[string]*progress
	cursor    string
}

// selector is a topic, or a pattern whose only wildcard is its last segment. Selectors do not overlap.
type selector struct {
	text    string
	lossy   bool
	settled time.Time // its start was fixed by then: it is owed every event that was sent later; zero: not known yet
	unknown int       // gaps of unknown extent so far
	skipped error     // a loss that such a gap may yet report, before the subscriber is up to date
}

func (s *selector) pattern() bool { return strings.HasSuffix(s.text, "*") }

func (s *selector) covers(topic string) bool {
	return s.text == topic || s.pattern() && strings.HasPrefix(topic, strings.TrimRight(s.text, "*"))
}

// progress is how far a topic was delivered or reported as lost.
type progress struct {
	last, lastGap, lastEvent uint64
	unknown                  int // of the selector, at the topic's last item
}

// Add adds a selector. Only the topics of a lossy one can lose events.
func (s *Subscriber) Add(text string, lossy bool) {
	s.selectors = append(s.selectors, &selector{text: text, lossy: lossy})
}

// Page takes the next page. It may be cut short after an event, whose cursor it then has, unless it has a gap of
// unknown extent.
func (s *Subscriber) Page(p Page) error {
	if len(p.Items) > 0 && p.Cursor == s.cursor {
		return fmt.Errorf("%s returned %d items and the same cursor %s", p.Node, len(p.Items), p.Cursor)
	}
	for _, sel := range s.selectors {
		if sel.settled.IsZero() && (p.UpToDate || len(p.Items) > 0) { // no stored event or gap comes before every start is fixed
			sel.settled = p.Ended
		}
	}
	for _, it := range p.Items {
		if err := s.take(it, fmt.Sprintf("%s, after the cursor %s", p.Node, s.cursor)); err != nil {
			return fmt.Errorf("%s, after the cursor %s: %w", p.Node, s.cursor, err)
		}
	}
	if s.cursor = p.Cursor; !p.UpToDate {
		return nil
	}
	if err := s.Missing(p.Began.Add(-maxLag)); err != nil {
		return fmt.Errorf("%s said up_to_date at the cursor %s: %w", p.Node, p.Cursor, err)
	}
	return nil
}

// HasUnknownGap reports whether the page has a gap of unknown extent.
func (p Page) HasUnknownGap() bool {
	return slices.ContainsFunc(p.Items, func(it Item) bool { return it.To == 0 })
}

func (s *Subscriber) take(it Item, where string) error {
	sel := s.selectorOf(it.Topic)
	switch {
	case sel == nil:
		return fmt.Errorf("got %+v, which no selector covers", it)
	case it.To == 0 && slices.ContainsFunc(s.selectors, func(s *selector) bool { return s.lossy }): // every selector gets it
		if sel.unknown++; sel.lossy {
			sel.skipped = nil
		}
		return nil
	case it.Gap && !sel.lossy:
		return fmt.Errorf("got the gap %d-%d of %s, which keeps all its events", it.From, it.To, it.Topic)
	}
	if at, known := s.position(sel, it.Topic); known && it.From > at+1 && sel.skipped == nil && !s.mayBeLostEarlier(sel, it) {
		sel.skipped = fmt.Errorf("offsets %d to %d of %s were neither delivered nor inside a gap (%s)", at+1, it.From-1, it.Topic, where)
	}
	t, seen := s.topics[it.Topic]
	rewritten := sel.pattern() && it.From == 1 // a replica that has rewritten a segment cannot tell what a pattern has read
	switch {
	case !seen:
		t = &progress{}
	case !it.Gap && it.To <= t.lastGap:
		return fmt.Errorf("offset %d of %s was delivered after a gap up to %d", it.To, it.Topic, t.lastGap)
	case !it.Gap && it.To <= t.last:
		return fmt.Errorf("offset %d of %s was delivered after offset %d", it.To, it.Topic, t.last)
	case it.Gap && it.To <= t.last && it.To > t.lastGap && !rewritten, it.Gap && it.From <= t.last && !sel.pattern():
		return fmt.Errorf("got the gap %d-%d of %s, but had everything up to offset %d", it.From, it.To, it.Topic, t.last)
	case it.Gap && !it.FromUnknown && it.From <= t.lastEvent && t.lastEvent <= it.To:
		return fmt.Errorf("got the gap %d-%d of %s without from_unknown, but offset %d was delivered", it.From, it.To, it.Topic, t.lastEvent)
	}
	if it.Gap {
		t.lastGap = max(t.lastGap, it.To)
	} else {
		t.lastEvent = it.To
	}
	if it.To > t.last {
		t.last, t.unknown = it.To, sel.unknown
	}
	if s.topics == nil {
		s.topics = map[string]*progress{}
	}
	s.topics[it.Topic] = t
	return nil
}

// mayBeLostEarlier reports whether all offsets before an item may have been removed before its pattern was subscribed
// to. That excludes the newest event at that time, which every policy keeps. No gap has to cover such offsets, but one
// replica may report some of them, while one that lags hides others.
func (s *Subscriber) mayBeLostEarlier(sel *selector, it Item) bool {
	if t, seen := s.topics[it.Topic]; seen && t.lastEvent > 0 {
		return false
	}
	return sel.pattern() && it.From <= s.Acks.SentBy(it.Topic, sel.settled)
}

func (s *Subscriber) selectorOf(topic string) *selector {
	if i := slices.IndexFunc(s.selectors, func(sel *selector) bool { return sel.covers(topic) }); i >= 0 {
		return s.selectors[i]
	}
	return nil
}

// position returns the offset after which a topic is owed to the subscriber. It is not known before the start is fixed,
// or after a gap of unknown extent.
func (s *Subscriber) position(sel *selector, topic string) (offset uint64, known bool) {
	if t, seen := s.topics[topic]; seen {
		return t.last, t.unknown == sel.unknown || !sel.lossy
	}
	return s.Acks.SentBy(topic, sel.settled), !sel.settled.IsZero() && (sel.unknown == 0 || !sel.lossy)
}

// Missing returns an error if the subscriber is still owed an event that was acknowledged before a time.
func (s *Subscriber) Missing(before time.Time) error {
	for _, sel := range s.selectors {
		if sel.skipped != nil {
			return sel.skipped
		}
	}
	for _, topic := range s.Acks.names() {
		if sel := s.selectorOf(topic); sel != nil {
			want := s.Acks.AckedBefore(topic, before)
			if at, known := s.position(sel, topic); known && at < want {
				return fmt.Errorf("offsets %d to %d of %s were neither delivered nor inside a gap", at+1, want, topic)
			}
		}
	}
	return nil
}
