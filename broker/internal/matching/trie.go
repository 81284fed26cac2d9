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

// Trie holds values under selectors and finds those whose selectors match a topic. It is a tree of the selectors'
// segments, so a search costs the matching selectors and the segments that others share with them. Wildcards are
// children under their own text, which is no segment of any topic.
type Trie[V comparable] struct {
	children map[string]*Trie[V]
	values   map[V]struct{} // of the selectors that end here
}

// Len returns how many different first segments the selectors have.
func (n *Trie[V]) Len() int { return len(n.children) }

// Matching visits the values whose selectors match a topic.
func (n *Trie[V]) Matching(topic string) iter.Seq[V] {
	return func(yield func(V) bool) {
		first, rest, more := strings.Cut(topic, ".")
		if strings.HasPrefix(topic, "$") { // a leading wildcard does not match it: see protocol.Selector.Match
			n.children[first].visit(rest, more, yield)
			return
		}
		n.visitSegment(first, rest, more, yield)
	}
}

// visitSegment follows one segment of a topic, as itself and as either wildcard.
func (n *Trie[V]) visitSegment(segment, rest string, more bool, yield func(V) bool) bool {
	return n.children[segment].visit(rest, more, yield) &&
		n.children["*"].visit(rest, more, yield) &&
		n.children["**"].visit("", false, yield) // it is its selector's last segment
}

// visit goes on at a node, which may be nil. more says that the topic has more segments.
func (n *Trie[V]) visit(rest string, more bool, yield func(V) bool) bool {
	switch {
	case n == nil:
		return true
	case more:
		segment, rest, more := strings.Cut(rest, ".")
		return n.visitSegment(segment, rest, more, yield)
	}
	for v := range n.values {
		if !yield(v) {
			return false
		}
	}
	return true
}

// All visits every value, once for each of its selectors.
func (n *Trie[V]) All(visit func(V)) {
	for v := range n.values {
		visit(v)
	}
	for _, child := range n.children {
		child.All(visit)
	}
}

// Add puts a value under a selector.
func (n *Trie[V]) Add(selector string, v V) {
	for segment := range strings.SplitSeq(selector, ".") {
		child := n.children[segment]
		if child == nil {
			if child = new(Trie[V]); n.children == nil {
				n.children = map[string]*Trie[V]{}
			}
			n.children[segment] = child
		}
		n = child
	}
	if n.values == nil {
		n.values = map[V]struct{}{}
	}
	n.values[v] = struct{}{}
}

// Remove removes a value from a selector, and nodes that are empty after that.
func (n *Trie[V]) Remove(selector string, v V) {
	segment, rest, more := strings.Cut(selector, ".")
	child := n.children[segment]
	switch {
	case child == nil:
		return
	case more:
		child.Remove(rest, v)
	default:
		delete(child.values, v)
	}
	if len(child.values)+len(child.children) == 0 {
		delete(n.children, segment)
	}
}
