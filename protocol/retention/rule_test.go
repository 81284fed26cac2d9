package retention

import (
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

type policy = protocol.Policy

const (
	drop, reject = protocol.WhenFullDrop, protocol.WhenFullReject
	day          = 24 * time.Hour
)

func TestAnOmittedLimitComesFromTheNextPolicyThatRaisesIt(t *testing.T) {
	raising := policy{Pattern: "**", MaxAge: "720h", MaxEvents: 1e6, MaxBytes: 2e9}
	defaults, raised := defaultsOf("a"), setBy(raising)
	for name, c := range map[string]struct {
		topic    string
		matching []policy
		want     Limits
	}{
		"no policy":             {"a", nil, defaults},
		"a presence policy":     {"a", []policy{{Presence: "log"}, raising}, raised},
		"through another":       {"a", []policy{{}, {Presence: "off"}, raising}, raised},
		"its own limit wins":    {"a", []policy{{MaxEvents: 5}, raising}, Limits{raised.Age, 5, raised.Bytes}},
		"a lower one":           {"a", []policy{{}, {MaxAge: "1h", MaxEvents: 5, MaxBytes: 5}}, defaults},
		"a lower one in front":  {"a", []policy{{}, {MaxEvents: 5}, raising}, Limits{raised.Age, DefaultEvents, raised.Bytes}},
		"dead letters' default": {"$webhook.dead.a", []policy{{}, {MaxAge: "48h", MaxEvents: 1e6, MaxBytes: 1e8}}, defaultsOf("$webhook.dead.a")},
	} {
		if got := Decide(c.topic, c.matching).Limits; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyALowLimitOrTheWordDropRemovesUnfinishedEvents(t *testing.T) {
	const age, count, size = DefaultBacklogAge, UnlimitedCount, DefaultBacklogBytes
	for name, c := range map[string]struct {
		topic    string
		matching []policy
		backlog  Limits
		drops    bool
	}{
		"raised limits":          {"a", []policy{{MaxEvents: 20000, MaxBytes: 1e8}}, Limits{age, count, size}, false},
		"the defaults' numbers":  {"a", []policy{{MaxEvents: DefaultEvents, MaxBytes: DefaultBytes}}, Limits{age, count, size}, false},
		"more than the bound":    {"a", []policy{{MaxBytes: 2e9}}, Limits{age, count, 2e9}, false},
		"low limits":             {"a", []policy{{MaxEvents: 1, MaxBytes: DefaultBytes - 1}}, Limits{age, 1, DefaultBytes - 1}, true},
		"drop":                   {"a", []policy{{MaxEvents: 20000, MaxBytes: 1e8, WhenFull: drop}}, Limits{age, 20000, 1e8}, true},
		"drop without limits":    {"a", []policy{{WhenFull: drop}}, Limits{age, count, size}, false},
		"reject":                 {"a", []policy{{MaxEvents: 1, MaxBytes: 1e8, WhenFull: reject}}, Limits{age, 1, 1e8}, false},
		"a system topic":         {"$a", []policy{{MaxEvents: 20000, MaxBytes: 1e8}}, Limits{age, 20000, 1e8}, true},
		"its own age":            {"a", []policy{{MaxAge: "48h"}}, Limits{2 * day, count, size}, false},
		"a long inherited age":   {"a", []policy{{}, {MaxAge: "720h"}}, Limits{30 * day, count, size}, false},
		"inherited beside modes": {"a", []policy{{WhenFull: reject}, {MaxAge: "48h", MaxEvents: 20000, MaxBytes: 1e8, WhenFull: drop}}, Limits{age, count, size}, false},
	} {
		if got := Decide(c.topic, c.matching); got.Backlog != c.backlog || got.DropsEvents != c.drops || got.DropsBytes != c.drops {
			t.Errorf("%s: got %+v, want the backlog %+v and dropping %v", name, got, c.backlog, c.drops)
		}
	}
}

func TestTheEarlierRuleInheritsNothingAndDropsAtEveryLimit(t *testing.T) {
	got := DecideAlone("a", []policy{{MaxEvents: 20000}, {MaxAge: "720h", MaxBytes: 2e9}})
	if want := (Limits{DefaultAge, 20000, DefaultBytes}); got.Limits != want || !got.DropsEvents || got.DropsBytes || got.Policy.WhenFull != "" {
		t.Errorf("got %+v, want %+v with a count that drops", got, want)
	}
}
