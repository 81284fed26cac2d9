//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

func (u *consoleUser) usesPolicies() {
	u.t.Helper()
	wide, narrow := u.node.Name+".audit.**", u.node.Name+".audit.eu.*"
	u.visits("policies", "Default retention: 24h, 10,000 events, 64 MiB")
	u.cancels("Add policy…")
	u.warnsOfAnOverride()
	u.asks(http.MethodDelete, "/v1/policies/t.*.orders.*", "")
	u.presses("Cancel")
	u.presses("Add policy…")
	u.fills("Topic or pattern", wide)
	u.fills("Max age", "soon")
	u.fills("Max events", "unlimited")
	u.fills("Max size", "1GiB")
	u.fills("Presence", "off")
	u.asks(http.MethodPut, "/v1/consumers/auditor", `{"topics":["`+wide+`"]}`)
	u.presses("Save", "Choose a mode under When full.")
	u.asks(http.MethodDelete, "/v1/consumers/auditor", "")
	u.fills("When full", "reject")
	u.presses("Save", `max_age "soon"`)
	u.fills("Max age", "30d")
	u.presses("Save", wide+" 30d unlimited 1 GiB off reject")

	u.presses("Add policy…")
	u.fills("Topic or pattern", narrow)
	u.fills("Max age", "7d")
	u.presses("Save", narrow+" 7d unlimited 1 GiB off reject")

	u.cancels("Edit "+wide, "Currently 30d")
	u.presses("Edit "+wide, "Currently 30d")
	u.asks(http.MethodPut, "/v1/policies/"+wide, `{"max_age":"90d","max_events":"unlimited"}`) // while the dialog is open
	u.fills("Max age", " ")
	u.fills("Max events", "0")
	u.fills("Max size", "2GiB")
	u.fills("Presence", "log")
	u.fills("When full", "drop")
	u.presses("Save", "would lower the limit in force")
	u.fills("Max events", "")
	u.presses("Save", wide+" 90d unlimited 2 GiB log drop")

	u.cancels("Delete "+narrow, "The next policy drops unfinished events")
	u.asks(http.MethodPut, "/v1/policies/"+narrow, `{"max_age":"7d","max_events":"unlimited"}`)
	u.presses("Delete "+narrow, "No limit is lowered.")
	u.presses("Delete policy", "Deleted the policy for "+narrow)
	u.cancels("Delete "+wide, "Max age drops from 90d to 24h (default).")
	u.presses("Delete " + wide)
	u.presses("Delete policy", "Type "+wide+" to confirm.")
	u.fills("Type the pattern", wide)
	u.presses("Delete policy", "Deleted the policy for "+wide)
	u.finds("/v1/policies/"+wide, "no_such_policy")
}

func randomPolicy(r *rand.Rand) protocol.Policy {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	return protocol.Policy{
		Pattern:   strings.TrimPrefix(pick("", "", "a", "*", "$a")+pick("", ".a", ".b", ".*")+pick(".a", ".b", ".*", ".**"), "."),
		MaxAge:    pick("", "1.5h", "1h31m", "1500m", "90000ms", "720h", "876000h", "900000h"),
		MaxEvents: r.Uint64N(4) * 6000, MaxBytes: r.Uint64N(4) * 40 << 20, Presence: pick("", "off", "log"), WhenFull: pick("", "", protocol.WhenFullReject),
	}
}

func TestTheConsoleInheritsLimitsLikeTheCLI(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	u.sees("Overview")
	type sample struct {
		Policies []protocol.Policy
		Pattern  string
	}
	r, samples := rand.New(rand.NewPCG(1, 2)), make([]sample, 1000)
	for i := range samples {
		var list []protocol.Policy
		for range 1 + r.IntN(10) {
			list = append(list, randomPolicy(r))
		}
		slices.SortFunc(list, func(a, b protocol.Policy) int { return retention.Compare(a.Pattern, b.Pattern) })
		samples[i] = sample{list, randomPolicy(r).Pattern}
	}
	input, err := json.Marshal(samples)
	if err != nil {
		t.Fatal(err)
	}
	var got []struct {
		Inherited protocol.Policy
		Overrides []retention.Override
	}
	output := u.run(fmt.Sprintf(`import("./retention.js").then(({ inherit, overrides }) =>
	JSON.stringify(%s.map((s) => ({ inherited: inherit(s.Policies, s.Pattern), overrides: overrides(s.Policies, s.Pattern) }))))`, input))
	if err := json.Unmarshal([]byte(output), &got); err != nil {
		t.Fatal(err)
	}
	for i, s := range samples {
		if want := retention.Inherit(s.Policies, s.Pattern); got[i].Inherited != want {
			t.Fatalf("%+v: got %+v, want %+v", s, got[i].Inherited, want)
		}
		if want := retention.Overrides(s.Policies, s.Pattern); !slices.Equal(got[i].Overrides, want) {
			t.Fatalf("%+v: got the overrides %+v, want %+v", s, got[i].Overrides, want)
		}
	}
}

func TestTheConsoleWarnsOfAPolicyThatLosesToAnother(t *testing.T) {
	t.Parallel()
	b, node := browser.Start(t), harness.StartNode(t, "n1")
	u := openConsole(t, b, node, node)
	u.warnsOfAnOverride()
	u.photographs("override")
	for _, width := range []int{390, 1280} {
		u.resizes(width)
		u.wantFit()
	}
	u.fills("Max age", "1m")
	u.presses("Save", "Saved t.umbrella.**")
	u.cancels("Edit t.umbrella.**", "does not apply to t.umbrella.orders.*")
}

// warnsOfAnOverride leaves a dialog open, with a pattern that loses to another one.
func (u *consoleUser) warnsOfAnOverride() {
	u.t.Helper()
	u.asks(http.MethodPut, "/v1/policies/t.*.orders.*", `{"max_age":"30d"}`)
	u.visits("policies")
	u.presses("Add policy…")
	u.fills("Topic or pattern", "t.umbrella.orders.*")
	u.shows("dialog [role=status]", "")
	u.fills("Topic or pattern", "t.umbrella.**")
	u.sees("does not apply to t.umbrella.orders.*, because the policy for t.*.orders.* takes precedence")
}
