package catalog

import (
	"slices"
	"strings"
	"weak"

	"github.com/cespare/xxhash/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// policyTrie finds a topic's policy in one list of policies. It is immutable, and shares all nodes but the edited paths
// with the trie of the preceding list.
type policyTrie struct {
	list []protocol.Policy
	root *policyNode

	parent weak.Pointer[policyTrie] // of the preceding list, if there was one
	edits  []PolicyEdit             // since that list
}

// policyNode is a segment of a pattern. The alternatives for one segment form a binary tree that branches on the bits of
// their hashes, so it needs no balancing.
type policyNode struct {
	segment string
	others  [2]*policyNode
	next    *policyNode   // the alternatives for the following segment
	policy  *rankedPolicy // of the pattern that ends here; may be nil
}

type rankedPolicy struct {
	protocol.Policy
	rank int // 1 + its index in the list that the first trie was built from; 0: it was set later
}

func newPolicyTrie(list []protocol.Policy) *policyTrie {
	t := &policyTrie{list: list}
	for i := len(list) - 1; i >= 0; i-- {
		t.set(list[i].Pattern, &rankedPolicy{list[i], i + 1})
	}
	return t
}

// indexPolicies brings the trie of a catalog that is not shared yet up to date.
func (c *Catalog) indexPolicies() {
	switch old := c.lookup; {
	case old == nil:
		c.lookup = newPolicyTrie(c.Policies)
	case !old.covers(c.Policies):
		edits := (&Catalog{Policies: old.list}).PolicyEdits(c)
		c.lookup = &policyTrie{list: c.Policies, root: old.root, parent: weak.Make(old), edits: edits}
		for _, e := range edits {
			if e.Delete {
				c.lookup.set(e.Policy.Pattern, nil)
			}
		}
		for _, e := range edits {
			if !e.Delete {
				c.lookup.set(e.Policy.Pattern, &rankedPolicy{Policy: e.Policy})
			}
		}
	}
}

// covers reports whether the trie, which may be nil, belongs to this very list.
func (t *policyTrie) covers(list []protocol.Policy) bool {
	return t != nil && len(t.list) == len(list) && (len(list) == 0 || &t.list[0] == &list[0])
}

func (t *policyTrie) set(pattern string, p *rankedPolicy) {
	if _, err := protocol.ParseSelector(pattern); err == nil {
		t.root = t.root.with(pattern, 0, p)
	}
}

// with returns a copy of a tree, which may be nil, in which a pattern has a policy or none. depth is that of n among its
// alternatives.
func (n *policyNode) with(pattern string, depth int, p *rankedPolicy) *policyNode {
	segment, rest, more := strings.Cut(pattern, ".")
	copied := policyNode{segment: segment}
	if n != nil {
		copied = *n
	}
	switch {
	case copied.segment != segment:
		side := xxhash.Sum64String(segment) >> depth & 1
		copied.others[side] = copied.others[side].with(pattern, depth+1, p)
	case more:
		copied.next = copied.next.with(rest, 0, p)
	default:
		copied.policy = p
	}
	if copied == (policyNode{segment: copied.segment}) {
		return nil
	}
	return &copied
}

// appendMatching appends the policies that match a topic, the most specific first.
func (t *policyTrie) appendMatching(list []protocol.Policy, topic string) []protocol.Policy {
	var buffer [8]*rankedPolicy
	found := t.root.collect(topic, !protocol.IsSystemTopic(topic), buffer[:0])
	slices.SortFunc(found, compareRanked)
	for _, p := range found {
		list = append(list, p.Policy)
	}
	return list
}

// collect appends the policies that match the rest of a topic.
func (n *policyNode) collect(topic string, wildcards bool, found []*rankedPolicy) []*rankedPolicy {
	if n == nil {
		return found
	}
	segment, rest, more := strings.Cut(topic, ".")
	for i, text := range [...]string{segment, "*", "**"} {
		match := n
		for hash := xxhash.Sum64String(text); match != nil && match.segment != text; hash >>= 1 {
			match = match.others[hash&1]
		}
		switch {
		case match == nil || i > 0 && !wildcards:
		case more && text != "**":
			found = match.next.collect(rest, true, found)
		case match.policy != nil:
			found = append(found, match.policy)
		}
	}
	return found
}

func compareRanked(a, b *rankedPolicy) int {
	if a.rank > 0 && b.rank > 0 {
		return a.rank - b.rank
	}
	return retention.Compare(a.Pattern, b.Pattern)
}
