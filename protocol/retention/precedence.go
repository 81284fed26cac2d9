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

// Governing returns the policies in force for the topics that a policy for pattern
// would apply to. policies must be ordered by [Compare], as the API lists them. The last
// result covers the whole pattern; it is the zero Policy if only the defaults do. For a
// topic, or a pattern that has a policy, there is exactly one result.
func Governing(policies []protocol.Policy, pattern string) (governing []protocol.Policy) {
	for _, p := range policies {
		if !overlap(p.Pattern, pattern) || Compare(p.Pattern, pattern) < 0 {
			continue
		}
		governing = append(governing, p)
		if covers(p.Pattern, pattern) {
			return governing
		}
	}
	return append(governing, protocol.Policy{})
}

// Inherit returns a policy for pattern that lowers no limit of any topic when it is added
// to policies: each limit is the highest among [Governing].
func Inherit(policies []protocol.Policy, pattern string) protocol.Policy {
	governing := Governing(policies, pattern)
	inherited := governing[len(governing)-1]
	inherited.Pattern = pattern
	for _, p := range governing {
		have, other := LimitsOf(inherited), LimitsOf(p)
		if other.Age > have.Age {
			inherited.MaxAge = p.MaxAge
		}
		if other.Events > have.Events {
			inherited.MaxEvents = p.MaxEvents
		}
		if other.Bytes > have.Bytes {
			inherited.MaxBytes = p.MaxBytes
		}
		if p.WhenFull == protocol.WhenFullReject {
			inherited.WhenFull = p.WhenFull
		}
	}
	return inherited
}

// Override is a policy that takes precedence on some topics of another pattern, although it is not narrower.
type Override struct {
	Pattern string // of that policy
	Topics  string // the pattern of the topics in both; a policy for it takes precedence over both
}

// Overrides lists the policies that a policy for pattern loses to on some of its topics. It leaves out those that lie
// inside the pattern, which are meant as exceptions, and those whose common topics a third policy governs. policies must be
// ordered by [Compare].
func Overrides(policies []protocol.Policy, pattern string) (list []Override) {
	for i, p := range policies {
		if Compare(p.Pattern, pattern) >= 0 {
			break
		}
		common := intersect(p.Pattern, pattern)
		governs := func(earlier protocol.Policy) bool { return covers(earlier.Pattern, common) }
		if common != "" && common != p.Pattern && !slices.ContainsFunc(policies[:i], governs) {
			list = append(list, Override{p.Pattern, common})
		}
	}
	return list
}

func covers(wide, narrow string) bool {
	w, _ := protocol.ParseSelector(wide) // an invalid selector matches nothing
	n, _ := protocol.ParseSelector(narrow)
	return w.Covers(n)
}

// overlap reports whether some topic matches both patterns.
func overlap(a, b string) bool { return intersect(a, b) != "" }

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
