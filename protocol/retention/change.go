package retention

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// An Edit is a request to change the policy of one pattern.
type Edit struct {
	protocol.PolicyChange

	Kind Kind
}

// Kind says what happens to the fields that an [Edit] omits.
type Kind int

const (
	Put    Kind = iota // they are reset, unless that could remove events
	Patch              // they stay
	Delete             // the policy is removed
)

// Resolve returns the policy that an edit other than [Delete] stores among policies, which must be ordered by [Compare].
// inherits says that the cluster follows [Decide], and not [DecideAlone]. Errors are *[protocol.Error] values.
func (e Edit) Resolve(policies []protocol.Policy, inherits bool) (protocol.Policy, error) {
	around := overlapping(policies, e.Pattern)
	p, wider := Find(around, e.Pattern), around
	if p.Pattern != "" {
		wider = around[1:]
	} else {
		p = firstPolicy(around, e.Pattern, inherits)
	}
	if e.Kind == Put {
		p.Presence = ""
	}
	p, err := e.setModes(p)
	if err != nil {
		return p, err
	}
	if e.Kind == Put {
		p = keptByPut(p)
	}
	p, err = e.setLimits(p, highest(around, e.Pattern))
	return e.pinDefaults(p, highest(wider, e.Pattern)), err
}

// firstPolicy returns a policy for a pattern without one that changes as little as possible for its topics: it copies
// what they would not inherit.
func firstPolicy(around []protocol.Policy, pattern string, inherits bool) protocol.Policy {
	governing, defaults := Governing(around, pattern), defaultsOf(pattern)
	p := governing[len(governing)-1]
	p.Pattern, p.WhenFull = pattern, ""
	for _, other := range governing {
		have, has := setBy(p).or(defaults), setBy(other).or(defaults)
		if has.Age > have.Age {
			p.MaxAge = other.MaxAge
		}
		if has.Events > have.Events {
			p.MaxEvents = other.MaxEvents
		}
		if has.Bytes > have.Bytes {
			p.MaxBytes = other.MaxBytes
		}
		if other.WhenFull == protocol.WhenFullReject {
			p.WhenFull = other.WhenFull
		}
	}
	if inherits {
		raised := raisedBy(p)
		return omitting(p, raised.age, raised.events, raised.bytes)
	}
	return p
}

// keptByPut returns a policy with only its raised limits, and the bounds at which it rejects publishes.
func keptByPut(p protocol.Policy) protocol.Policy {
	raised, rejects := raisedBy(p), p.WhenFull == protocol.WhenFullReject
	return omitting(p, !raised.age, !raised.events && !rejects, !raised.bytes && !rejects)
}

// raised says which limits are above their defaults.
type raised struct{ age, events, bytes bool }

func raisedBy(p protocol.Policy) raised {
	set, defaults := setBy(p), defaultsOf(p.Pattern)
	return raised{set.Age > defaults.Age, set.Events > defaults.Events, set.Bytes > defaults.Bytes}
}

func omitting(p protocol.Policy, age, events, bytes bool) protocol.Policy {
	if age {
		p.MaxAge = ""
	}
	if events {
		p.MaxEvents = 0
	}
	if bytes {
		p.MaxBytes = 0
	}
	return p
}

// highest returns the highest limits that a list from [overlapping] gives any topic of a pattern, and at least the defaults.
func highest(around []protocol.Policy, pattern string) Limits {
	top, all := defaultsOf(pattern), Limits{} // all has the limits that are set for the whole pattern
	for _, p := range around {
		set := all.or(setBy(p))
		top = top.atLeast(set)
		if covers(p.Pattern, pattern) {
			all = set
		}
	}
	return top
}

// setLimits applies the limits that the edit names. A count of 0 and an age of "null" mean the default. Because they mean
// "no limit" in many other systems, they are rejected where they would lower a limit of inForce.
func (e Edit) setLimits(p protocol.Policy, inForce Limits) (_ protocol.Policy, err error) {
	defaults := defaultsOf(e.Pattern)
	if e.MaxAge != "" {
		if p.MaxAge, err = parseAge(e.MaxAge, defaults.Age, inForce.Age); err != nil {
			return p, err
		}
	}
	if e.MaxEvents != "" {
		if p.MaxEvents, err = parseCount(e.MaxEvents, input.Uint, defaults.Events, inForce.Events); err != nil {
			return p, protocol.BadRequest.Errorf(`max_events: %v; use "unlimited" for no limit`, err)
		}
	}
	if e.MaxBytes != "" {
		if p.MaxBytes, err = parseCount(e.MaxBytes, input.Size, defaults.Bytes, inForce.Bytes); err != nil {
			return p, protocol.BadRequest.Errorf(`max_bytes: %v; use "unlimited" for no limit`, err)
		}
	}
	return p, nil
}

// pinDefaults stores the number of each limit that the edit resets to "default", if it would otherwise be inherited.
func (e Edit) pinDefaults(p protocol.Policy, inherited Limits) protocol.Policy {
	defaults := defaultsOf(e.Pattern)
	if keyword(e.MaxAge) == "default" && inherited.Age > defaults.Age {
		p.MaxAge = formatAge(defaults.Age)
	}
	if keyword(e.MaxEvents) == "default" && inherited.Events > defaults.Events {
		p.MaxEvents = defaults.Events
	}
	if keyword(e.MaxBytes) == "default" && inherited.Bytes > defaults.Bytes {
		p.MaxBytes = defaults.Bytes
	}
	return p
}

func (e Edit) setModes(p protocol.Policy) (protocol.Policy, error) {
	switch whenFull := keyword(e.WhenFull); whenFull {
	case "default":
		p.WhenFull = ""
	case "", protocol.WhenFullDrop, protocol.WhenFullReject:
		p.WhenFull = cmp.Or(whenFull, p.WhenFull)
	default:
		return p, protocol.BadRequest.Errorf("when_full %s: must be drop, reject or default", protocol.Quote(e.WhenFull))
	}
	switch presence := keyword(e.Presence); presence {
	case "", "off", "on", "log":
		p.Presence = cmp.Or(presence, p.Presence)
		return p, nil
	}
	return p, protocol.BadRequest.Errorf("presence %s: must be off, on or log", protocol.Quote(e.Presence))
}

func keyword(text string) string { return strings.ToLower(input.Trim(text)) }

// parseAge returns an age in the syntax of [time.ParseDuration], which is the stored form.
func parseAge(text string, byDefault, inForce time.Duration) (string, error) {
	age, err := input.Duration(text)
	switch {
	case text == "null" && inForce > byDefault:
		return "", protocol.BadRequest.Errorf(`max_age: an empty value means the default of %s, which would lower the limit in force (%s) and delete events; use "unlimited" for no limit`, formatAge(byDefault), formatAge(inForce))
	case text == "null" || keyword(text) == "default":
		return "", nil
	case keyword(text) == "unlimited" || age >= UnlimitedAge:
		return formatAge(UnlimitedAge), nil
	case err != nil || age <= 0:
		return "", protocol.BadRequest.Errorf(`max_age %s: must be a duration above zero and at most 36500d, such as 24h or 30d, or "unlimited"`, protocol.Quote(text))
	}
	if _, err := time.ParseDuration(text); err == nil {
		return text, nil
	}
	return formatAge(age), nil
}

func parseCount(text string, parse func(string) (uint64, error), byDefault, inForce uint64) (uint64, error) {
	switch keyword(text) {
	case "default":
		return 0, nil
	case "unlimited":
		return UnlimitedCount, nil
	}
	n, err := parse(text)
	if err == nil && n == 0 && inForce > byDefault {
		err = fmt.Errorf("0 or an empty value means the default of %d, which would lower the limit in force (%d) and delete events", byDefault, inForce)
	}
	return n, err
}
