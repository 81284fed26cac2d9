package replica

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/command"
	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// holders are the consumers whose unfinished events a partition keeps, as its log lists them. The value is immutable.
type holders struct {
	id    protocol.Policy  // its address identifies the holders together with their policies: see [catalog.Limits]
	list  []command.Holder // by ID
	index []holding        // by prefix
}

// holding is one topic or pattern of a holder.
type holding struct {
	prefix   string // the segments before the first wildcard
	selector protocol.Selector
	consumer string
}

func compareID(h command.Holder, id string) int { return strings.Compare(h.ID, id) }

// editsTo returns the edits that turn the holders, which may be nil, into the consumers of a catalog.
func (h *holders) editsTo(c *catalog.Catalog) (edits []command.Holder) {
	logged := cmp.Or(h, &holders{}).list
	consumers, _ := c.SplitWebhooks()
	for _, w := range consumers {
		for ; len(logged) > 0 && logged[0].ID < w.ID; logged = logged[1:] {
			edits = append(edits, command.Holder{ID: logged[0].ID})
		}
		var had []string
		if len(logged) > 0 && logged[0].ID == w.ID {
			had, logged = logged[0].Topics, logged[1:]
		}
		if wanted := holdingTopics(w.Spec.Topics); !slices.Equal(had, wanted) {
			edits = append(edits, command.Holder{ID: w.ID, Topics: wanted})
		}
	}
	for _, gone := range logged {
		edits = append(edits, command.Holder{ID: gone.ID})
	}
	return edits
}

// holdingTopics leaves out the patterns that begin with a wildcard. One forgotten consumer of "**" would otherwise fill
// every topic.
func holdingTopics(list []string) []string {
	isWide := func(pattern string) bool { return strings.HasPrefix(pattern, "*") }
	if slices.ContainsFunc(list, isWide) {
		return slices.DeleteFunc(slices.Clone(list), isWide)
	}
	return list
}

// edit returns a copy of the holders, which may be nil, with edits applied, and the selectors that they add or remove.
func (h *holders) edit(edits []command.Holder) (next *holders, affected []protocol.Selector) {
	h = cmp.Or(h, &holders{})
	if next = (&holders{list: h.list, index: h.index}); len(edits) == 0 {
		return next, nil
	}
	edited := make(map[string]bool, len(edits))
	for _, e := range edits {
		edited[e.ID] = true
	}
	next.list = slices.DeleteFunc(slices.Clone(h.list), func(old command.Holder) bool { return edited[old.ID] })
	next.index = slices.DeleteFunc(slices.Clone(h.index), func(old holding) bool {
		if edited[old.consumer] {
			affected = append(affected, old.selector)
		}
		return edited[old.consumer]
	})
	for _, e := range edits {
		if len(e.Topics) > 0 {
			next.list = append(next.list, e)
		}
		for _, text := range e.Topics {
			if s, err := protocol.ParseSelector(text); err == nil {
				prefix, _, _ := strings.Cut(text, ".*")
				next.index, affected = append(next.index, holding{prefix, s, e.ID}), append(affected, s)
			}
		}
	}
	slices.SortFunc(next.list, func(a, b command.Holder) int { return compareID(a, b.ID) })
	slices.SortFunc(next.index, func(a, b holding) int { return strings.Compare(a.prefix, b.prefix) })
	return next, affected
}

// has reports whether the holders, which may be nil, include a consumer.
func (h *holders) has(id string) (found bool) {
	if h != nil {
		_, found = slices.BinarySearchFunc(h.list, id, compareID)
	}
	return found
}

// of visits the IDs of a topic's holders, once for each matching selector. h may be nil.
func (h *holders) of(topic string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := 1; h != nil && end <= len(topic); end++ {
			if end < len(topic) && topic[end] != '.' {
				continue
			}
			i, _ := slices.BinarySearchFunc(h.index, topic[:end], func(e holding, prefix string) int { return strings.Compare(e.prefix, prefix) })
			for ; i < len(h.index) && h.index[i].prefix == topic[:end]; i++ {
				if h.index[i].selector.Match(topic) && !yield(h.index[i].consumer) {
					return
				}
			}
		}
	}
}

// covers reports whether a topic has a holder.
func (h *holders) covers(topic string) bool {
	for range h.of(topic) {
		return true
	}
	return false
}

// rules decide the limits of topics: a list of policies, and the holders if the log has them.
type rules struct {
	policies *catalog.Catalog
	holders  *holders // nil: the limits are those of peer protocol 5
}

// id identifies the rules: changed rules are new ones.
func (r rules) id() *protocol.Policy {
	if r.holders != nil {
		return &r.holders.id
	}
	return r.policies.PoliciesID()
}

// limitsOf returns a topic's limits. A restored topic is held until its next publish, because a backup's consumers
// follow its events.
func (r rules) limitsOf(t *topics.Topic) catalog.Limits {
	return r.limitsByName(t.Name, t.Past != nil && t.Past.Restore != 0)
}

func (r rules) limitsByName(topic string, restored bool) catalog.Limits {
	if r.holders == nil {
		return r.policies.LimitsOf(topic)
	}
	policy, _ := r.policies.Policy(topic)
	set := retention.LimitsFor(topic, policy)
	l := catalog.Limits{Age: set.Age, Events: set.Events, Bytes: set.Bytes, Policies: r.id()}
	if restored || r.holders.covers(topic) {
		applyHold(&l, policy, protocol.IsSystemTopic(topic))
	}
	return l
}

// applyHold turns the limits that spare unfinished events, the defaults and those of a policy that rejects, into a
// [catalog.Hold].
func applyHold(l *catalog.Limits, policy protocol.Policy, system bool) {
	const none = retention.UnlimitedCount
	rejects := policy.WhenFull == protocol.WhenFullReject
	h := catalog.Hold{KeepEvents: none, KeepBytes: none, FullEvents: none, FullBytes: none}
	if policy.MaxEvents == 0 || rejects {
		h.KeepEvents, h.FullEvents, l.Events = l.Events, cmp.Or(policy.MaxEvents, none), none
	}
	if policy.MaxBytes == 0 || rejects {
		h.KeepBytes, h.FullBytes, l.Bytes = l.Bytes, cmp.Or(policy.MaxBytes, retention.DefaultBacklogBytes), none
	}
	if system { // nobody could retry a refused event, so the bound removes the oldest
		l.Events, l.Bytes = min(l.Events, h.FullEvents), min(l.Bytes, h.FullBytes)
		h.FullEvents, h.FullBytes = none, none
	}
	if h.KeepEvents < none || h.KeepBytes < none || h.FullBytes < none {
		l.Hold = h
	}
}
