package gaptest

import (
	"math"
	"slices"
	"strconv"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol/retention"
)

const never = math.MaxInt

// truth says which events exist and when each became due for removal. It reads the logs, and asks no replica.
type truth struct {
	serial     int // of the last entry
	entries    []entry
	routing    catalog.Routing
	partitions []partitionTruth
	epochs     map[string][]*epoch // by topic, oldest first
	events     map[int]*event      // by id
	lostQuorum int                 // serial number of the last entry that continues without a quorum; 0: none

	rounded  map[int]bool // ids of events whose removal may have a late stamp
	lacking  map[int]int  // by id: when the survivor of a lost quorum had removed it ahead of its log, as a serial number
	full     map[int]bool // ids of publishes that found their topic full
	doubtful bool         // some removal does not follow from the log, so gaps of unknown range are legitimate

	promises
}

type partitionTruth struct {
	position uint64
	time     int64
	policies *catalog.Catalog
	sequence uint64
	active   bool
	inherits bool
	holdsTruth
}

type epoch struct {
	topic     string
	partition uint16
	numbers   []uint64 // its first position, and that of each lost quorum that renumbered it
	events    []*event
	removed   int // how many of them are due
	limits    retention.Limits

	lastPosition uint64
	deleted      int // serial number; 0: it is not
	purged       bool
}

type event struct {
	id          int // the payload; ids ascend in each topic
	epoch       *epoch
	offset      int
	position    uint64
	time        int64
	stored, due int // serial numbers
}

func newTruth() *truth {
	return &truth{
		routing: catalog.Routing{Base: 1}, partitions: []partitionTruth{{policies: &catalog.Catalog{}}},
		epochs: map[string][]*epoch{}, events: map[int]*event{}, rounded: map[int]bool{}, lacking: map[int]int{}, full: map[int]bool{},
	}
}

// truncated returns the truth without the entries that follow a serial number in each partition.
func (t *truth) truncated(last []int) *truth {
	rest := newTruth()
	rest.lacking = t.lacking
	for _, e := range t.entries {
		if e.serial <= last[e.partition] {
			rest.apply(e)
		}
	}
	rest.serial, rest.rounded, rest.doubtful = t.serial, t.rounded, true
	rest.promises = t.promises
	return rest
}

func (t *truth) apply(e entry) {
	c, err := command.Decode(e.data, nil)
	must(err)
	t.serial, t.entries = e.serial, append(t.entries, e)
	p := &t.partitions[e.partition]
	p.time = max(p.time, c.Time)
	switch c.Kind {
	case command.Publish:
		t.publishAll(e.partition, &c)
	case command.Consumers:
		p.editStates(c.Consumers)
	case command.Delete:
		if open := t.open(c.Topic); open != nil {
			p.position++
			open.deleted, open.lastPosition = e.serial, p.position
		}
	case command.Forget:
		for _, u := range c.Unused {
			if last := t.last(u.Name); last.lastPosition == u.LastPosition {
				last.purged = true
			}
		}
	case command.SetPolicies:
		p.policies, p.active = p.policies.EditPolicies(c.Policies.Edits, p.policies), !c.Policies.Suspended
		p.sequence, p.inherits = c.Policies.Sequence, c.Policies.Rules >= command.RulesWithInheritance
		p.editHolders(c.Policies.Holders)
		t.each(e.partition, func(o *epoch) { o.limits = p.limitsOf(o.topic) })
	case command.TrimTopics:
		t.trim(e.partition, &c.Trim)
	case command.LoseQuorum:
		p.position, p.active, t.lostQuorum = p.position+c.Leap, false, e.serial
		t.each(e.partition, func(o *epoch) { o.numbers = append(o.numbers, p.position) })
	case command.Split:
		if c.Split.Phase == command.SplitCommit {
			t.split(e.partition)
		}
	}
	t.each(e.partition, t.expire)
}

func (t *truth) publish(partition uint16, topic string, id int) {
	p, e := &t.partitions[partition], t.open(topic)
	if p.position++; e == nil {
		e = &epoch{topic: topic, partition: partition, numbers: []uint64{p.position}, limits: p.limitsOf(topic)}
		t.epochs[topic] = append(t.epochs[topic], e)
	}
	t.events[id] = &event{id: id, epoch: e, offset: len(e.events) + 1, position: p.position, time: p.time, stored: t.serial, due: never}
	e.events, e.lastPosition = append(e.events, t.events[id]), p.position
}

func (t *truth) expire(e *epoch) {
	p := t.partitions[e.partition]
	for _, oldest := range e.events[e.removed:] {
		lacking := t.lacking[oldest.id] > 0 && t.lacking[oldest.id] < t.serial
		switch {
		case e.deleted != 0 || e.purged || lacking:
			t.remove(e)
		case p.active && (e.isLarge() && !p.rejects(e.topic) || e.isOldAt(p.time) && !p.sparesAge(e.topic)):
			t.removeByLimit(e)
		default:
			return
		}
	}
}

// limitsOf returns a topic's limits. Only the age can be inherited, because no history sets a count above the default.
func (p *partitionTruth) limitsOf(topic string) retention.Limits {
	own, _ := p.policies.Policy(topic)
	limits := retention.LimitsOf(own)
	for _, next := range p.policies.Policies {
		if p.inherits && own.MaxAge == "" && next.MaxAge != "" && selectors([]string{next.Pattern})[0].Match(topic) {
			limits.Age = max(limits.Age, retention.LimitsOf(next).Age)
			break
		}
	}
	return limits
}

func (p *partitionTruth) sparesAge(topic string) bool { return len(p.holders.of(topic)) > 0 }

func (t *truth) split(parent uint16) {
	t.routing.Splits++
	t.partitions = append(t.partitions, t.partitions[parent])
	t.each(parent, func(e *epoch) { e.partition = t.routing.PartitionOf(e.topic) })
}

// noteRemovedEarly records that a replica at a serial number may have removed all that is due by now.
func (t *truth) noteRemovedEarly(partition uint16, serial int) {
	t.doubtful = true
	for id, e := range t.events {
		if e.epoch.partition == partition && e.stored <= serial && e.due > serial && e.due != never {
			t.rounded[id] = true
		}
	}
}

func (t *truth) each(partition uint16, visit func(*epoch)) {
	for _, list := range t.epochs {
		for _, e := range list {
			if e.partition == partition {
				visit(e)
			}
		}
	}
}

// last returns a topic's newest epoch, nil if it has none.
func (t *truth) last(topic string) *epoch {
	if list := t.epochs[topic]; len(list) > 0 {
		return list[len(list)-1]
	}
	return nil
}

// open returns the epoch that a topic's next event joins, nil if it begins one.
func (t *truth) open(topic string) *epoch {
	if e := t.last(topic); e != nil && e.deleted == 0 && !e.purged {
		return e
	}
	return nil
}

// find returns the epoch that a gap names, nil if there is none.
func (t *truth) find(topic string, number uint64) *epoch {
	for _, e := range slices.Backward(t.epochs[topic]) {
		if slices.Contains(e.numbers, number) {
			return e
		}
	}
	return nil
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	must(err)
	return n
}
