package gaptest

import (
	"iter"
	"maps"
	"slices"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// oracle compares what one subscriber receives with the truth. It knows nothing of cursors, stamps or feeds.
type oracle struct {
	*cluster
	selections []selection
	ledgers    map[string]*ledger // by topic
	warned     map[string]int     // by selector: when it last got epoch_changed, as a serial number
	notices    bool               // the subscriber has asked for notices of deletions
}

// selection is a subscriber's start, or a change of its selectors.
type selection struct {
	selectors []protocol.Selector
	start     wire.Start
	routing   catalog.Routing
	// By partition, the start took effect between these serial numbers. They differ if several replicas were involved.
	from, to []int
	serial   int // of the last entry of any log
}

// ledger is what a subscriber has asked for and received of one topic.
type ledger struct {
	start            wire.Start
	from, to, serial int // as in [selection]

	notified  int          // when it last got a gap for a deletion, as a serial number
	newest    int          // id of the last delivered event
	unwarned  bool         // that event precedes the last lost quorum, and no epoch_changed has followed it
	delivered map[int]bool // by id
	reported  map[int]int  // by id: when a gap covered it, as a serial number
	excused   map[int]bool // by id: a gap of unknown range stands for it
}

func (o oracle) clone() oracle {
	o.selections, o.ledgers, o.warned = slices.Clone(o.selections), maps.Clone(o.ledgers), maps.Clone(o.warned)
	for topic, l := range o.ledgers {
		c := *l
		c.delivered, c.reported, c.excused = maps.Clone(l.delivered), maps.Clone(l.reported), maps.Clone(l.excused)
		o.ledgers[topic] = &c
	}
	return o
}

// choose records a selection. A topic's start can move back, because an added selector may start on a replica that lags.
func (o *oracle) choose(s selection) {
	o.selections = append(o.selections, s)
	for topic, l := range o.ledgers {
		l.from = min(l.from, s.from[s.routing.PartitionOf(topic)])
		if first, _ := o.origin(topic); first == len(o.selections)-1 {
			delete(o.ledgers, topic)
		}
	}
}

// origin returns the selection since which the subscriber has followed a topic. A selector continues the topics of
// those that it was selected together with. vague is set if only successors of successors remain: they start somewhere
// between the oldest event and the subscriber's position.
func (o *oracle) origin(topic string) (first int, vague bool) {
	var founders, successors, previous []string
	for i, s := range o.selections {
		current := s.matching(topic)
		isGone := func(selector string) bool { return !slices.Contains(current, selector) }
		founders, successors = slices.DeleteFunc(founders, isGone), slices.DeleteFunc(successors, isGone)
		if len(successors) == 0 {
			first, vague, founders = i, len(slices.DeleteFunc(previous, isGone)) > 0, slices.Clone(current)
		}
		if previous = current; len(founders) > 0 {
			successors = slices.Clone(current)
		}
	}
	return first, vague
}

func (s selection) matching(topic string) (list []string) {
	for _, selector := range s.selectors {
		if selector.Match(topic) {
			list = append(list, selector.String())
		}
	}
	return list
}

// ledger returns nil if no selector matches the topic.
func (o *oracle) ledger(topic string) *ledger {
	if l := o.ledgers[topic]; l != nil || o.selections[len(o.selections)-1].matching(topic) == nil {
		return l
	}
	first, vague := o.origin(topic)
	s := o.selections[first]
	l := &ledger{
		start: s.start, from: never, to: s.to[s.routing.PartitionOf(topic)], serial: s.serial,
		delivered: map[int]bool{}, reported: map[int]int{}, excused: map[int]bool{},
	}
	for _, later := range o.selections[first:] {
		l.from = min(l.from, later.from[later.routing.PartitionOf(topic)])
	}
	if vague {
		l.start, l.from, l.to = wire.Start{Kind: wire.StartLatest}, 0, s.serial
	}
	o.ledgers[topic] = l
	return l
}

// selects reports whether the start includes an event if it takes effect at a serial number, whether or not it is retained.
func (l *ledger) selects(e *event, serial int) bool {
	switch {
	case e.stored > serial || l.start.Kind == wire.StartEarliest:
		return true
	case l.start.Kind == wire.StartTime:
		return e.time >= l.start.Time.UnixNano()
	case l.start.Kind == wire.StartLast:
		later := e.epoch.events[e.offset:]
		return len(later) < l.start.N || later[l.start.N-1].stored > serial
	}
	return false
}

// missing returns the undelivered events among the first of an epoch that the subscriber has asked for, or that follow
// a delivered one.
func (l *ledger) missing(events []*event, serial int) (list []*event) {
	follows := false
	for _, e := range events {
		if l.delivered[e.id] {
			follows = true
		} else if follows || e.due > serial && l.selects(e, serial) {
			list = append(list, e)
		}
	}
	return list
}

// isUncertain reports whether a gap may be needless: the event's removal may have a late stamp, or the
// log that the subscriber started in has been truncated.
func (o *oracle) isUncertain(l *ledger, e *event) bool {
	return o.truth.rounded[e.id] || o.crossesLostQuorum(l) && e.stored < o.truth.lostQuorum
}

// hasDroppedLast reports whether a topic started at -N, and only added selectors still match it. They start at the oldest
// event, so they may deliver what -N would have skipped.
func (o *oracle) hasDroppedLast(l *ledger, topic string) bool {
	isKept := func(selector string) bool {
		return !slices.ContainsFunc(o.selections, func(s selection) bool { return !slices.Contains(s.matching(topic), selector) })
	}
	return l.start.Kind == wire.StartLast && !slices.ContainsFunc(o.selections[0].matching(topic), isKept)
}

// hasErasedOffset reports whether a lost quorum has erased the last delivered event, and epoch_changed is still to come.
// Until then, the cursor holds an offset of no epoch.
func (o *oracle) hasErasedOffset(l *ledger, topic string) bool {
	return l.newest != 0 && o.truth.events[l.newest] == nil && !o.isWarned(topic)
}

func (o *oracle) crossesLostQuorum(l *ledger) bool { return l.serial < o.truth.lostQuorum }

// requireAccounted checks that each of an epoch's first events was delivered or inside a gap. Unless final is set, a gap
// of unknown range may still follow where it is legitimate.
func (o *oracle) requireAccounted(l *ledger, events []*event, final bool) {
	for _, e := range l.missing(events, l.to) {
		if l.reported[e.id] == 0 && !l.excused[e.id] && (final || !o.truth.doubtful) {
			fail("silent", "%s %d is neither delivered nor inside a gap", e.epoch.topic, e.offset)
		}
	}
}

// isWarned reports whether the subscriber has got epoch_changed for a topic since the last lost quorum.
func (o *oracle) isWarned(topic string) bool {
	for selector, serial := range o.warned {
		if serial >= o.truth.lostQuorum && selectors([]string{selector})[0].Match(topic) {
			return true
		}
	}
	return false
}

func (o *oracle) requireWarned(l *ledger, topic string) {
	if o.crossesLostQuorum(l) && (l.unwarned || !o.isWarned(topic)) {
		fail("silent", "%s passes a lost quorum without epoch_changed", topic)
	}
}

func (o *oracle) receiveEvent(got *protocol.Event) {
	e, l := o.truth.events[number(string(got.Data))], o.ledger(got.Topic)
	switch {
	case e == nil || l == nil || e.epoch.topic != got.Topic || uint64(e.offset) != got.Offset || !slices.Contains(e.epoch.numbers, got.Epoch):
		fail("wrong", "%s %d of epoch %d is not in the log, or not selected", got.Topic, got.Offset, got.Epoch)
	case e.id <= l.newest:
		fail("repeat", "%s %d is repeated or out of order", got.Topic, got.Offset)
	case l.reported[e.id] > 0 && l.reported[e.id] >= o.truth.lostQuorum:
		fail("after-gap", "%s %d follows a gap that covered it", got.Topic, got.Offset)
	case !l.selects(e, l.from) && !o.isUncertain(l, e) && !o.hasDroppedLast(l, got.Topic):
		fail("unwanted", "%s %d precedes the start", got.Topic, got.Offset)
	}
	for _, older := range o.truth.epochs[got.Topic] {
		if older == e.epoch {
			break
		}
		o.requireAccounted(l, older.events, false)
	}
	if o.requireAccounted(l, e.epoch.events[:e.offset-1], false); e.stored > o.truth.lostQuorum {
		o.requireWarned(l, got.Topic)
	}
	l.newest, l.delivered[e.id] = e.id, true
	l.unwarned = e.stored < o.truth.lostQuorum
}

func (o *oracle) receiveGap(g *protocol.Gap) {
	if l := o.ledger(g.Topic); l != nil && g.Reason == protocol.GapDeleted {
		l.notified = o.truth.serial
	}
	if g.To == 0 {
		o.receiveUnknownGap(g)
		return
	}
	e, l := o.truth.find(g.Topic, g.Epoch), o.ledger(g.Topic)
	if e == nil || l == nil || g.From == 0 || g.From > g.To || g.To > uint64(e.removed) || g.Reason == protocol.GapDeleted && e.deleted == 0 {
		fail("wrong", "the log has no such loss: %+v", *g)
	}
	lost := e.events[:e.removed]
	if len(l.missing(lost, l.from)) == 0 && !slices.ContainsFunc(lost, func(e *event) bool { return o.isUncertain(l, e) }) {
		fail("false", "gap %s %d-%d, but nothing of that epoch was missed", g.Topic, g.From, g.To)
	}
	o.checkStart(g, l, e)
	for _, covered := range e.events[g.From-1 : g.To] {
		l.reported[covered.id] = o.truth.serial
	}
}

// checkStart checks that a gap says whether its start is known.
func (o *oracle) checkStart(g *protocol.Gap, l *ledger, e *epoch) {
	isDelivered := func(e *event) bool { return l.delivered[e.id] }
	if !g.FromUnknown && !o.hasErasedOffset(l, g.Topic) && slices.ContainsFunc(e.events[g.From-1:g.To], isDelivered) {
		fail("overstated", "gap %s %d-%d includes a delivered event, without from_unknown", g.Topic, g.From, g.To)
	}
	named := len(o.selections) == 1 && slices.Equal(o.selections[0].matching(g.Topic), []string{g.Topic})
	if g.FromUnknown && named && !o.crossesLostQuorum(l) && slices.ContainsFunc(e.events, isDelivered) {
		fail("vague", "gap %s %d-%d has from_unknown, although the cursor holds the topic's offset", g.Topic, g.From, g.To)
	}
}

// receiveUnknownGap takes a gap without offsets, which names a selector.
func (o *oracle) receiveUnknownGap(g *protocol.Gap) {
	switch l := o.ledger(g.Topic); {
	case g.Reason == protocol.GapDeleted && o.notices && l != nil && slices.ContainsFunc(o.truth.epochs[g.Topic], func(e *epoch) bool {
		return e.purged || e.deleted > l.from || e.deleted > 0 && o.crossesLostQuorum(l)
	}):
		return
	case g.Reason == protocol.GapExpired && o.truth.doubtful:
	case g.Reason == protocol.GapEpochChanged && o.selections[0].serial < o.truth.lostQuorum:
		o.warned[g.Topic] = o.truth.serial
	default:
		fail("false", "gap %s 0-0 %s has no cause", g.Topic, g.Reason)
	}
	selector := selectors([]string{g.Topic})[0]
	for topic, l := range o.selected() {
		if !selector.Match(topic) {
			continue
		}
		l.unwarned = l.unwarned && g.Reason != protocol.GapEpochChanged
		for _, epoch := range o.truth.epochs[topic] {
			for _, e := range epoch.events {
				l.excused[e.id] = l.excused[e.id] || e.due != never || g.Reason == protocol.GapEpochChanged && e.stored < o.truth.lostQuorum
			}
		}
	}
}

// selected visits the ledgers of all topics in the log that the subscriber has selected.
func (o *oracle) selected() iter.Seq2[string, *ledger] {
	return func(yield func(string, *ledger) bool) {
		for _, topic := range slices.Sorted(maps.Keys(o.truth.epochs)) {
			if l := o.ledger(topic); l != nil && !yield(topic, l) {
				return
			}
		}
	}
}

// requireComplete checks a subscriber that is up to date with the whole log.
func (o *oracle) requireComplete() {
	for topic, l := range o.selected() {
		if e := o.truth.last(topic); o.notices && !e.purged && e.deleted > max(l.to, l.notified, o.truth.lostQuorum) {
			fail("notice", "the deletion of %s is not reported", topic)
		}
		for _, e := range o.truth.epochs[topic] {
			o.requireAccounted(l, e.events, true)
			if e.events[0].stored < o.truth.lostQuorum {
				o.requireWarned(l, topic)
			}
		}
	}
}

// lacksRetained reports whether an event that was stored by a serial number, and is still retained, has yet to arrive.
func (o *oracle) lacksRetained(serial int) bool {
	for topic, l := range o.selected() {
		if slices.ContainsFunc(l.missing(o.truth.last(topic).events, l.to), func(e *event) bool {
			return e.stored <= serial && e.due == never && !o.isUncertain(l, e)
		}) {
			return true
		}
	}
	return false
}
