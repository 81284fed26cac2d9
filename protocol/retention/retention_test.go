package retention

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

type change = protocol.PolicyChange

func TestARequestResolvesToAPolicy(t *testing.T) {
	wide := policy{Pattern: "a.**", MaxAge: "720h", MaxEvents: 50000}
	low := policy{Pattern: "a.b", MaxAge: "1h", MaxEvents: 5, Presence: "log"}
	rejecting := policy{Pattern: "a.b", MaxEvents: 5, WhenFull: reject}
	for name, c := range map[string]struct {
		stored []policy
		edit   Edit
		want   policy
	}{
		"a raised limit stays":      {[]policy{wide}, Edit{change{Pattern: "a.**", MaxAge: "90d"}, Put}, policy{MaxAge: "2160h", MaxEvents: 50000}},
		"default resets it":         {[]policy{wide}, Edit{change{Pattern: "a.**", MaxEvents: "default"}, Put}, policy{MaxAge: "720h"}},
		"a wider one is not copied": {[]policy{wide}, Edit{change{Pattern: "a.b", Presence: "log"}, Put}, policy{Presence: "log"}},
		"default is not inherited":  {[]policy{wide}, Edit{change{Pattern: "a.b", MaxEvents: "default"}, Put}, policy{MaxEvents: DefaultEvents}},
		"low limits are reset":      {[]policy{low}, Edit{change{Pattern: "a.b"}, Put}, policy{}},
		"a patch keeps them":        {[]policy{low}, Edit{change{Pattern: "a.b", MaxAge: "2h"}, Patch}, policy{MaxAge: "2h", MaxEvents: 5, Presence: "log"}},
		"also those of a wider one": {[]policy{{Pattern: "a.*", MaxAge: "720h", MaxEvents: 5, Presence: "log"}}, Edit{change{Pattern: "a.b"}, Patch}, policy{MaxEvents: 5, Presence: "log"}},
		"reject keeps its bound":    {[]policy{rejecting}, Edit{change{Pattern: "a.b", Presence: "on"}, Put}, policy{MaxEvents: 5, Presence: "on", WhenFull: reject}},
		"drop does not take it":     {[]policy{rejecting}, Edit{change{Pattern: "a.b", WhenFull: drop}, Put}, policy{WhenFull: drop}},
		"a wider reject is copied":  {[]policy{{Pattern: "a.*", WhenFull: reject}}, Edit{change{Pattern: "a.b", MaxEvents: "3"}, Put}, policy{MaxEvents: 3, WhenFull: reject}},
		"a wider drop is not":       {[]policy{{Pattern: "a.*", WhenFull: drop}}, Edit{change{Pattern: "a.b", MaxEvents: "20000"}, Put}, policy{MaxEvents: 20000}},
		"its own drop stays":        {[]policy{{Pattern: "a.b", WhenFull: drop}}, Edit{change{Pattern: "a.b", MaxEvents: "20000"}, Put}, policy{MaxEvents: 20000, WhenFull: drop}},
	} {
		c.want.Pattern = c.edit.Pattern
		if got, err := c.edit.Resolve(c.stored, true); err != nil || got != c.want {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, err, c.want)
		}
	}
}

func TestRaisedLimitsAreCopiedUntilTheClusterInheritsThem(t *testing.T) {
	got, err := Edit{change{Pattern: "a.b", Presence: "log"}, Put}.Resolve([]policy{{Pattern: "a.**", MaxAge: "1h", MaxEvents: 50000}}, false)
	if want := (policy{Pattern: "a.b", MaxEvents: 50000, Presence: "log"}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

// draw makes random policies that often overlap.
type draw struct{ *rand.Rand }

func (d draw) oneOf(list ...string) string { return list[d.IntN(len(list))] }

func (d draw) policy() policy {
	return policy{
		Pattern: d.oneOf("", "a.", "*.", "$s.") + d.oneOf("", "a.", "b.", "*.") + d.oneOf("a", "b", "*", "**"),
		MaxAge:  d.oneOf("", "", "1h", "48h", "720h"), MaxEvents: d.Uint64N(4) * 6000, MaxBytes: []uint64{0, 0, 1e6, 1e8, 2e9}[d.IntN(5)],
		WhenFull: d.oneOf("", "", drop, reject),
	}
}

func (d draw) policies() (list []policy) {
	for range 6 {
		list = with(list, d.policy())
	}
	return list
}

func (d draw) topicOf(pattern string) string {
	return strings.NewReplacer("**", d.oneOf("a", "b", "a.b", "c.a"), "*", d.oneOf("a", "b", "c")).Replace(pattern)
}

func with(list []policy, p policy) []policy {
	list = append(slices.DeleteFunc(slices.Clone(list), func(q policy) bool { return q.Pattern == p.Pattern }), p)
	slices.SortFunc(list, func(a, b policy) int { return Compare(a.Pattern, b.Pattern) })
	return list
}

// keepsAll reports whether rule r keeps every event that another keeps.
func keepsAll(r, other Rule) bool {
	return r.Limits.atLeast(other.Limits) == r.Limits && r.Backlog.atLeast(other.Backlog) == r.Backlog &&
		(!r.DropsEvents || other.DropsEvents) && (!r.DropsBytes || other.DropsBytes)
}

func TestTheUpgradeLowersNoLimit(t *testing.T) {
	d := draw{rand.New(rand.NewPCG(1, 2))}
	for range 5000 {
		list := d.policies()
		topic := d.topicOf(d.policy().Pattern)
		if after, before := Decide(topic, Covering(list, topic)), DecideAlone(topic, Covering(list, topic)); !keepsAll(after, before) {
			t.Fatalf("%s under %+v: got %+v, had %+v", topic, list, after, before)
		}
	}
}

func TestAPutWithoutLimitsLowersNone(t *testing.T) {
	d := draw{rand.New(rand.NewPCG(1, 2))}
	for range 5000 {
		list, pattern := d.policies(), d.policy().Pattern
		p, err := Edit{change{Pattern: pattern, Presence: "log"}, Put}.Resolve(list, true)
		topic := d.topicOf(pattern)
		if after, before := Decide(topic, Covering(with(list, p), topic)), Decide(topic, Covering(list, topic)); err != nil || !keepsAll(after, before) {
			t.Fatalf("%s, after %+v was added to %+v: got %+v, %v, had %+v", topic, p, list, after, err, before)
		}
	}
}

func TestMayLowerMissesNoLoweredLimit(t *testing.T) {
	d, harmless := draw{rand.New(rand.NewPCG(1, 2))}, 0
	for range 10000 {
		list, p := d.policies(), d.policy()
		if MayLower(list, p) {
			continue
		}
		harmless++
		topic := d.topicOf(p.Pattern)
		if after, before := Decide(topic, Covering(with(list, p), topic)), Decide(topic, Covering(list, topic)); !keepsAll(after, before) {
			t.Fatalf("%s, after %+v was added to %+v: got %+v, had %+v", topic, p, list, after, before)
		}
	}
	if harmless < 500 {
		t.Errorf("got %d harmless changes, want at least 500", harmless)
	}
}

func TestPoliciesThatAreRestoredInOrderStayTheSame(t *testing.T) {
	d := draw{rand.New(rand.NewPCG(1, 2))}
	for range 1000 {
		saved := d.policies()
		var restored []policy
		for _, p := range saved {
			got, err := Edit{p.AsChange(), Put}.Resolve(restored, true)
			if err != nil || got != p {
				t.Fatalf("got %+v, %v, want %+v", got, err, p)
			}
			restored = append(restored, got)
		}
	}
}
