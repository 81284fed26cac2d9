package retention

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// Compare orders patterns by precedence, the most specific first: a topic before any
// pattern, then more literal segments, then more single wildcards, then by text.
func Compare(a, b string) int { return cmp.Or(rank(b)-rank(a), strings.Compare(a, b)) }

func rank(pattern string) (n int) {
	for segment := range strings.SplitSeq(pattern, ".") {
		switch segment {
		case "**":
		case "*":
			n++
		default:
			n += 1000
		}
	}
	if !strings.Contains(pattern, "*") {
		n += 1 << 24
	}
	return n
}

// Governing returns the most specific policies of the topics that a policy for pattern would apply to. policies must be
// ordered by [Compare], as the API lists them. The last result covers the whole pattern; it is the zero Policy if only the
// defaults do. For a topic, or a pattern that has a policy, there is exactly one result.
func Governing(policies []protocol.Policy, pattern string) (governing []protocol.Policy) {
	for _, p := range overlapping(policies, pattern) {
		governing = append(governing, p)
		if covers(p.Pattern, pattern) {
			return governing
		}
	}
	return append(governing, protocol.Policy{})
}

// Covering returns the policies that match every topic of a pattern, in their order.
func Covering(policies []protocol.Policy, pattern string) []protocol.Policy {
	return slices.DeleteFunc(overlapping(policies, pattern), func(p protocol.Policy) bool { return !covers(p.Pattern, pattern) })
}

// overlapping returns the pattern's own policy, and the less specific ones that share topics with it.
func overlapping(policies []protocol.Policy, pattern string) (list []protocol.Policy) {
	from, _ := search(policies, pattern)
	for _, p := range policies[from:] {
		if intersect(p.Pattern, pattern) != "" {
			list = append(list, p)
		}
	}
	return list
}

// Find returns the policy of this very pattern, and the zero Policy if there is none. policies must be ordered by [Compare].
func Find(policies []protocol.Policy, pattern string) protocol.Policy {
	if i, found := search(policies, pattern); found {
		return policies[i]
	}
	return protocol.Policy{}
}

func search(policies []protocol.Policy, pattern string) (int, bool) {
	return slices.BinarySearchFunc(policies, pattern, func(p protocol.Policy, pattern string) int { return Compare(p.Pattern, pattern) })
}

// Overrides lists the policies that a policy for pattern loses to on some of its topics. It leaves out those whose common
// topics a third policy governs. policies must be ordered by [Compare].
func Overrides(policies []protocol.Policy, pattern string) (list []protocol.PolicyOverride) {
	end, _ := search(policies, pattern)
	for i, p := range policies[:end] {
		common := intersect(p.Pattern, pattern)
		governs := func(earlier protocol.Policy) bool { return covers(earlier.Pattern, common) }
		if common == p.Pattern || common != "" && !slices.ContainsFunc(policies[:i], governs) {
			list = append(list, protocol.PolicyOverride{Pattern: p.Pattern, Topics: common})
		}
	}
	return list
}

func covers(wide, narrow string) bool {
	w, _ := protocol.ParseSelector(wide) // an invalid selector matches nothing
	n, _ := protocol.ParseSelector(narrow)
	return w.Covers(n)
}

// intersect returns the pattern of the topics that match both patterns, "" if there are none.
func intersect(a, b string) string {
	if protocol.IsSystemTopic(a) != protocol.IsSystemTopic(b) {
		return ""
	}
	for common := ""; ; common += "." {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == "**":
			return common + b
		case y == "**":
			return common + a
		case x != y && x != "*" && y != "*" || moreA != moreB:
			return ""
		case x == "*":
			x = y
		}
		if common += x; !moreA {
			return common
		}
		a, b = restA, restB
	}
}
