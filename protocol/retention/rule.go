package retention

import (
	"cmp"
	"time"

	"github.com/pushd/pushd/protocol"
)

// A Rule is what the policies decide for one topic.
type Rule struct {
	Policy protocol.Policy // the most specific one that matches; zero if none does
	Limits Limits          // beyond which finished events are removed

	// Backlog applies to the events that a webhook or consumer has not finished. They are dead-lettered at its age, and
	// the topic is full at its count or size.
	Backlog Limits
	// DropsEvents and DropsBytes say that the count or the size in Limits removes unfinished events too.
	DropsEvents, DropsBytes bool

	From Sources
}

// Sources names the pattern of the policy that each limit comes from, and "" for a default.
type Sources struct{ Age, Events, Bytes string }

// Decide returns the rule of a topic, given the policies that match it, the most specific first.
//
// A limit that the first policy omits comes from the next one that sets it, if that is above the default. Such a limit is
// a raised default: whatever either policy says about a full topic, it treats unfinished events no worse than the default
// does. So inheritance can only keep more events.
func Decide(topic string, matching []protocol.Policy) Rule {
	defaults := defaultsOf(topic)
	var r Rule
	var own Limits
	if len(matching) > 0 {
		r.Policy, own = matching[0], setBy(matching[0])
	}
	r.Limits.Age, r.From.Age = pick(matching, defaults.Age, func(p protocol.Policy) time.Duration { return setBy(p).Age })
	r.Limits.Events, r.From.Events = pick(matching, defaults.Events, func(p protocol.Policy) uint64 { return p.MaxEvents })
	r.Limits.Bytes, r.From.Bytes = pick(matching, defaults.Bytes, func(p protocol.Policy) uint64 { return p.MaxBytes })

	r.Backlog = r.Limits.atLeast(Limits{DefaultBacklogAge, UnlimitedCount, DefaultBacklogBytes})
	r.Backlog.Age = cmp.Or(own.Age, r.Backlog.Age)
	rejects := r.Policy.WhenFull == protocol.WhenFullReject
	drops := func(limit, byDefault uint64) bool {
		return limit != 0 && !rejects && (limit < byDefault || r.Policy.WhenFull == protocol.WhenFullDrop || protocol.IsSystemTopic(topic))
	}
	r.DropsEvents, r.DropsBytes = drops(own.Events, defaults.Events), drops(own.Bytes, defaults.Bytes)
	if rejects || r.DropsEvents {
		r.Backlog.Events = cmp.Or(own.Events, r.Backlog.Events)
	}
	if rejects || r.DropsBytes {
		r.Backlog.Bytes = cmp.Or(own.Bytes, r.Backlog.Bytes)
	}
	return r
}

// pick returns one limit of a topic, and the pattern that it comes from.
func pick[T time.Duration | uint64](matching []protocol.Policy, byDefault T, limitOf func(protocol.Policy) T) (T, string) {
	for i, p := range matching {
		switch limit := limitOf(p); {
		case limit == 0:
		case i == 0 || limit > byDefault:
			return limit, p.Pattern
		default:
			return byDefault, ""
		}
	}
	return byDefault, ""
}

// DecideAlone is [Decide] as it was up to release 0.14, whose logs are replayed by it: only the most specific policy
// counts, and each count or size that it sets drops, unless it rejects.
func DecideAlone(topic string, matching []protocol.Policy) Rule {
	if len(matching) == 0 {
		return Decide(topic, nil)
	}
	dropping := matching[0]
	dropping.WhenFull = cmp.Or(dropping.WhenFull, protocol.WhenFullDrop)
	r := Decide(topic, []protocol.Policy{dropping})
	r.Policy = matching[0]
	return r
}

// InForce returns the rule's policy with its inherited and default limits, and its presence mode.
func (r Rule) InForce() protocol.Policy {
	p := r.Policy
	p.MaxAge, p.MaxEvents, p.MaxBytes = cmp.Or(p.MaxAge, formatAge(r.Limits.Age)), r.Limits.Events, r.Limits.Bytes
	p.Presence = cmp.Or(p.Presence, "on")
	return p
}

// MayLower reports whether storing p among policies, which must be ordered by [Compare], can lower a limit that [Decide]
// gives any topic. It errs toward true.
func MayLower(policies []protocol.Policy, p protocol.Policy) bool {
	old := Find(policies, p.Pattern)
	named := setBy(p).or(setBy(old)) // any other limit is inherited as before
	after, before := Decide(p.Pattern, []protocol.Policy{p}), highest(overlapping(policies, p.Pattern), p.Pattern)
	lowersAge := after.Limits.Age < before.Age || after.Backlog.Age < DefaultBacklogAge
	lowersEvents := after.Limits.Events < before.Events || after.Backlog.Events < UnlimitedCount
	lowersBytes := after.Limits.Bytes < before.Bytes || after.Backlog.Bytes < DefaultBacklogBytes || after.DropsBytes
	return old != p && (named.Age != 0 && lowersAge || named.Events != 0 && lowersEvents || named.Bytes != 0 && lowersBytes)
}
