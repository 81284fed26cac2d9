// Package matching finds the selectors that cover a topic.
package matching

import (
	"iter"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// Covers reports whether one of the selectors matches a topic.
func Covers(selectors []protocol.Selector, topic string) bool {
	return slices.ContainsFunc(selectors, func(s protocol.Selector) bool { return s.Match(topic) })
}

// selectorBytes covers what one selector adds to a trie at most, besides its text: a node with a map of values, and a
// node with a map of children where it branches off.
const selectorBytes = 600

// Cost returns an upper bound of the bytes that a selector takes in a [Trie] whose values have at most 8 bytes.
func Cost(selector string) int { return selectorBytes + len(selector) }

// Trie holds values under selectors and finds those whose selectors match a topic. It is a tree of the selectors'
// segments, so a search costs the matching selectors and the segments that others share with them. Wildcards are
// children under their own text, which is no segment of any topic.
//
// Each node below the root has values or at least two children, so the number of segments does not affect the memory.
// A node has its own copy of its text, because it can outlive the selector that created it.
type Trie[V comparable] struct {
	chain    string // the segments between the node's key in its parent and the node; may be ""
	children table[string, *Trie[V]]
	values   table[V, struct{}] // of the selectors that end here
}

// Len returns how many different first segments the selectors have.
func (n *Trie[V]) Len() int { return len(n.children.entries) }

// Matching visits the values whose selectors match a topic.
func (n *Trie[V]) Matching(topic string) iter.Seq[V] {
	return func(yield func(V) bool) {
		first, rest, more := strings.Cut(topic, ".")
		if strings.HasPrefix(topic, "$") { // a leading wildcard does not match it: see protocol.Selector.Match
			n.children.entries[first].visit(rest, more, yield)
			return
		}
		n.visitSegment(first, rest, more, yield)
	}
}

// visitSegment follows one segment of a topic, as itself and as either wildcard.
func (n *Trie[V]) visitSegment(segment, rest string, more bool, yield func(V) bool) bool {
	children := n.children.entries
	return children[segment].visit(rest, more, yield) &&
		children["*"].visit(rest, more, yield) &&
		children["**"].visit("", false, yield) // it is its selector's last segment
}

// visit goes on at a node, which may be nil. more says that the topic has more segments.
func (n *Trie[V]) visit(rest string, more bool, yield func(V) bool) bool {
	if n == nil {
		return true
	}
	var want, segment string
	for chain := n.chain; chain != ""; {
		if !more {
			return true
		}
		want, chain, _ = strings.Cut(chain, ".")
		segment, rest, more = strings.Cut(rest, ".")
		if want == "**" {
			more = false
		} else if want != "*" && want != segment {
			return true
		}
	}
	if more {
		segment, rest, more = strings.Cut(rest, ".")
		return n.visitSegment(segment, rest, more, yield)
	}
	for v := range n.values.entries {
		if !yield(v) {
			return false
		}
	}
	return true
}

// All visits every value, once for each of its selectors.
func (n *Trie[V]) All(visit func(V)) {
	for v := range n.values.entries {
		visit(v)
	}
	for _, child := range n.children.entries {
		child.All(visit)
	}
}

// Add puts a value under a selector.
func (n *Trie[V]) Add(selector string, v V) {
	for selector != "" {
		key, rest, _ := strings.Cut(selector, ".")
		child := n.children.entries[key]
		if child == nil {
			child = &Trie[V]{chain: strings.Clone(rest)}
			n.children.put(strings.Clone(key), child)
		}
		unshared, rest := skipShared(child.chain, rest)
		if unshared != "" {
			child.split(unshared)
		}
		n, selector = child, rest
	}
	n.values.put(v, struct{}{})
}

// Remove removes a value from a selector, and nodes that are needless after that.
func (n *Trie[V]) Remove(selector string, v V) {
	key, rest, _ := strings.Cut(selector, ".")
	child := n.children.entries[key]
	if child == nil {
		return
	}
	switch unshared, rest := skipShared(child.chain, rest); {
	case unshared != "":
		return
	case rest != "":
		child.Remove(rest, v)
	default:
		child.values.remove(v)
	}
	if len(child.values.entries) > 0 {
		return
	}
	switch child.Len() {
	case 0:
		n.children.remove(key)
	case 1:
		child.absorbChild()
	}
}

// skipShared returns two sequences of segments without the segments that both begin with.
func skipShared(a, b string) (restOfA, restOfB string) {
	for a != "" && b != "" {
		firstOfA, restOfA, _ := strings.Cut(a, ".")
		firstOfB, restOfB, _ := strings.Cut(b, ".")
		if firstOfA != firstOfB {
			break
		}
		a, b = restOfA, restOfB
	}
	return a, b
}

// split moves the end of a node's chain, with its children and values, into a new child.
func (n *Trie[V]) split(end string) {
	key, chain, _ := strings.Cut(end, ".")
	child := &Trie[V]{chain: strings.Clone(chain), children: n.children, values: n.values}
	*n = Trie[V]{chain: strings.Clone(strings.TrimSuffix(n.chain[:len(n.chain)-len(end)], "."))}
	n.children.put(strings.Clone(key), child)
}

// absorbChild undoes a split, for a node that has one child and no values.
func (n *Trie[V]) absorbChild() {
	for key, child := range n.children.entries {
		child.chain = strings.Trim(n.chain+"."+key+"."+child.chain, ".")
		*n = *child
	}
}
