//go:build ci

package clients

import (
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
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
	u.fills("When full", "reject")
	u.presses("Save", `max_age "soon"`)
	u.fills("Max age", "30d")
	u.presses("Save", wide+" 30d unlimited 1 GiB off reject")

	u.presses("Add policy…")
	u.fills("Topic or pattern", narrow)
	u.fills("Max age", "7d")
	u.presses("Save", narrow+" 7d not set not set off reject", "Saved "+narrow+": 7d, unlimited events, 1 GiB.")

	u.cancels("Edit "+wide, "Currently 30d")
	u.presses("Edit "+wide, "Currently 30d", "Narrower policies take precedence: "+narrow)
	u.asks(http.MethodPut, "/v1/policies/"+wide, `{"max_age":"90d","max_events":"unlimited"}`) // while the dialog is open
	u.fills("Max age", " ")
	u.fills("Max events", "0")
	u.fills("Max size", "2GiB")
	u.fills("Presence", "log")
	u.fills("When full", "drop")
	u.presses("Save", "would lower the limit in force")
	u.fills("Max events", "")
	u.presses("Save", wide+" 90d unlimited 2 GiB log drop")

	u.presses("Delete "+narrow, "fall back to the policy for "+wide+": 90d", "No stored event is deleted.")
	u.presses("Delete policy", "Deleted the policy for "+narrow)
	u.takesEventsFrom(wide)
	u.presses("Delete "+wide, "This permanently deletes 1 event of 1 topic")
	u.presses("Delete policy", "Type "+wide+" to confirm.")
	u.fills("Type the pattern", wide)
	u.presses("Delete policy", "Deleted the policy for "+wide)
	u.finds("/v1/policies/"+wide, "no_such_policy")
	u.asks(http.MethodDelete, "/v1/policies/*.audit.**", "")
}

// takesEventsFrom adds a policy that outranks another on a topic, and so deletes its events. It leaves a topic that loses
// one event without the other policy.
func (u *consoleUser) takesEventsFrom(wide string) {
	u.t.Helper()
	topic, taking := u.node.Name+".audit.logs.a", u.node.Name+".*.logs.**"
	u.publishes(topic, 10)
	u.presses("Add policy…")
	u.fills("Topic or pattern", "a..")
	u.fills("Max events", "2")
	u.presses("Save", "a..")
	u.fills("Topic or pattern", taking)
	u.presses("Save", "deletes 8 events of 1 topic ("+topic+"), now kept by the policy for "+wide, "Nothing was saved.")
	u.fills("Type the pattern", taking)
	u.fills("Max events", "3") // which the confirmation does not cover
	u.presses("Save", "deletes 7 events")
	u.finds("/v1/topics/"+topic, `"events":10,`)
	u.fills("Type the pattern", taking)
	u.presses("Save", "Saved "+taking)
	u.finds("/v1/topics/"+topic, `"events":3,`)
	u.asks(http.MethodDelete, "/v1/policies/"+taking, "")
	u.asks(http.MethodPut, "/v1/policies/*.audit.**", `{"max_events":2}`)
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
	for _, quiet := range []string{"t.umbrella.orders.*", "t.umbrella.."} { // one takes precedence, and one is unfinished
		u.fills("Topic or pattern", "t.umbrella.**")
		u.sees("does not apply to t.umbrella.orders.*")
		u.fills("Topic or pattern", quiet)
		u.shows("dialog [role=status]", "")
	}
	u.fills("Topic or pattern", "t.umbrella.**")
	u.sees("does not apply to t.umbrella.orders.*, because the policy for t.*.orders.* takes precedence")
}
