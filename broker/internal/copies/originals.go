package copies

import "slices"

// Originals are the events of one erasure or deletion. The broker stores this form, so later releases must read it.
type Originals struct {
	Topic   string   `json:"topic"`
	Epoch   uint64   `json:"epoch,omitempty"`
	Offsets []uint64 `json:"offsets,omitempty"` // in order; none: the topic was deleted
}

// Set is the originals whose copies are sought, by topic.
type Set map[string][]Originals

// NewSet returns the set of a list.
func NewSet(list []Originals) Set {
	s := Set{}
	for _, o := range list {
		s[o.Topic] = append(s[o.Topic], o)
	}
	return s
}

// MayHave reports whether an event is in the set, apart from its epoch.
func (s Set) MayHave(r Ref) bool {
	return slices.ContainsFunc(s[r.Topic], func(o Originals) bool { return o.isDeletion() || o.hasOffset(r.Offset) })
}

// Names reports whether an erasure names an event by its epoch, so that its fate does not matter.
func (s Set) Names(r Ref) bool {
	return slices.ContainsFunc(s[r.Topic], func(o Originals) bool { return o.Epoch == r.Epoch && o.hasOffset(r.Offset) })
}

// Has decides on an event that the set does not name. A deletion covers every epoch but the one that has begun since. An
// erasure covers another epoch if a restore or a forced recovery has renamed it, which only the event's partition knows.
func (s Set) Has(r Ref, f Fate) bool {
	hasEnded := !f.Current || r.Epoch == 0
	return f.Removed || hasEnded && slices.ContainsFunc(s[r.Topic], Originals.isDeletion)
}

// Group returns the copies as originals, which can have copies in turn, with at most limit offsets each. The copies of one
// topic must be in order.
func Group(list []Copy, limit int) (groups []Originals) {
	last := map[Ref]int{} // the index of the latest group, by topic and epoch
	for _, c := range list {
		key := Ref{Topic: c.At.Topic, Epoch: c.At.Epoch}
		if i, ok := last[key]; !ok || len(groups[i].Offsets) == limit {
			last[key] = len(groups)
			groups = append(groups, Originals{Topic: key.Topic, Epoch: key.Epoch})
		}
		o := &groups[last[key]]
		o.Offsets = append(o.Offsets, c.At.Offset)
	}
	return groups
}

func (o Originals) isDeletion() bool { return len(o.Offsets) == 0 }

func (o Originals) hasOffset(offset uint64) bool {
	_, found := slices.BinarySearch(o.Offsets, offset)
	return found
}
