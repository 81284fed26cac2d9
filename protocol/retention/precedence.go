package retention

import (
	"cmp"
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

func covers(wide, narrow string) bool {
	w, _ := protocol.ParseSelector(wide) // an invalid selector matches nothing
	n, _ := protocol.ParseSelector(narrow)
	return w.Covers(n)
}

// overlap reports whether some topic matches both patterns.
func overlap(a, b string) bool {
	if protocol.IsSystemTopic(a) != protocol.IsSystemTopic(b) {
		return false
	}
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == "**" || y == "**":
			return true
		case x != y && x != "*" && y != "*":
			return false
		case !moreA || !moreB:
			return moreA == moreB
		}
		a, b = restA, restB
	}
}
