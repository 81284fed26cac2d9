package topics

import (
	"strings"
	"time"
)

// loan is a packed topic that was loaded during the present change.
type loan struct {
	topic *Topic
	was   Topic // with a Past of its own
}

// BeginChange must follow the taking of the write lock. Until [Table.EndChange], every lookup and walk returns the topic
// itself, and its caller may change it.
func (tt *Table) BeginChange() { tt.changing = true }

// EndChange must precede the release of the write lock. It unloads the topics that were only looked at, and packs some
// others. Until [Table.BeginChange], no method loads a topic.
func (tt *Table) EndChange(now func() time.Time) {
	tt.settleLoans()
	tt.packSome(now)
	tt.changing = false
}

// get returns the topic in a slot, nil if the slot is free. It loads a packed one, or copies it.
func (tt *Table) get(slot uint32, load bool) *Topic {
	c := tt.chunkOf(slot)
	if t := c.loadedAt(slot); t != nil || !c.has(slot) {
		return t
	}
	t := c.packed.decode(slot, new(Topic))
	if !load {
		return t
	}
	t.Name = strings.Clone(t.Name) // it would keep all packed names alive
	if tt.changing {
		tt.lend(c, t)
	} else {
		tt.load(c, t)
		c.slack.Add(1)
	}
	return c.loadedAt(slot)
}

func (tt *Table) lend(c *chunk, t *Topic) {
	tt.loans = append(tt.loans, loan{t, t.clone()})
	tt.load(c, t)
}

// settleLoans ends all loans.
func (tt *Table) settleLoans() {
	for len(tt.loans) > 0 {
		tt.settleLastLoan()
	}
	if cap(tt.loans) > ChunkSlots {
		tt.loans = nil
	}
}

// settleLastLoan unloads the topic that was lent last, unless it has changed, and reports whether it did.
func (tt *Table) settleLastLoan() (unloaded bool) {
	l := &tt.loans[len(tt.loans)-1]
	switch c := tt.chunkOf(l.was.Slot); {
	case c.loadedAt(l.was.Slot) != l.topic: // it was removed
	case l.topic.equal(&l.was):
		tt.unload(c, l.topic)
		unloaded = true
	default:
		tt.noteChange(c, l.topic.isIdle(tt.idleBefore()))
	}
	*l = loan{}
	tt.loans = tt.loans[:len(tt.loans)-1]
	return unloaded
}

// walker shows the topics of one walk to its visitor, without an allocation for each packed one.
type walker struct {
	table   *Table
	scratch *Topic
}

// show calls visit with the topic in a slot that is in use, and returns its result.
func (w *walker) show(slot uint32, visit func(*Topic) bool) bool {
	tt := w.table
	c := tt.chunkOf(slot)
	if t := c.loadedAt(slot); t != nil {
		return visit(t)
	}
	if w.scratch == nil {
		w.scratch = new(Topic)
	}
	t := c.packed.decode(slot, w.scratch)
	if !tt.changing {
		return visit(t)
	}
	tt.lend(c, t)
	loans := len(tt.loans)
	more := visit(t)
	if len(tt.loans) != loans || !tt.settleLastLoan() {
		t.Name, w.scratch = strings.Clone(t.Name), nil
	}
	return more
}

// clone returns a copy that does not change with the topic.
func (t *Topic) clone() Topic {
	c := *t
	if c.Past != nil {
		c.Past = new(*c.Past)
	}
	return c
}

// equal reports whether two topics are the same, apart from their cached limits.
func (t *Topic) equal(other *Topic) bool {
	c := *t
	c.Limits, c.Past = other.Limits, other.Past
	return c == *other && t.Past.equal(other.Past)
}
