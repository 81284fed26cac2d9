package replica

import (
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

// The follower has not yet looked for the events that expire under the new policy when a count limit removes one.
func TestAnExpiredEventHasOneStampWhicheverLimitRemovesIt(t *testing.T) {
	w := newTwins(t, 0)
	limitAge := func(age string, rules command.Rules) {
		edit := catalog.PolicyEdit{Policy: protocol.Policy{Pattern: "**", MaxAge: age, MaxEvents: 1}}
		change := command.PolicyChange{Sequence: w.leader.Policies().Sequence() + 1, Edits: []catalog.PolicyEdit{edit}, Rules: rules}
		w.apply("limit the age to "+age, change.Encode())
	}
	limitAge("24h", command.RulesWithoutHolds)
	w.apply("publish", entryOf("a", w.now.UnixNano(), nil))
	w.tend()
	limitAge("30s", command.CurrentRules) // a change of the rules affects all topics
	w.now = w.now.Add(time.Hour)
	w.apply("wait", command.EncodeForget(w.now.UnixNano(), nil))
	w.apply("publish", entryOf("a", w.now.UnixNano(), nil))
	w.compare()
}
