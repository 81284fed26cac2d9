package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
)

var (
	upgrade = catalog.Upgrade{Protocol: internode.Protocol}
	raising = protocol.Policy{Pattern: "**", MaxEvents: 1e6}
)

func TestPoliciesInheritFromTheUpgradeOnAndAReplayRevivesNothing(t *testing.T) {
	inHeldFixture(t, []string{"jobs"}, func(t *testing.T, f *viewFixture) {
		f.put(raising)
		f.put(protocol.Policy{Pattern: "room", Presence: "log"})
		f.put(protocol.Policy{Pattern: "jobs", MaxEvents: defaultEvents + 10})
		publish := func(n int) {
			f.wantStored("room", n, n)
			f.wantStored("jobs", n, n)
		}
		publish(defaultEvents + 50)
		_, _ = f.source.Commit(t.Context(), upgrade.Encode()) // which no request propagates
		f.source.deliver()
		publish(100)
		time.Sleep(time.Second)

		replayed, restored := newIsolatedFollower(t), newIsolatedFollower(t)
		replayed.replay(f)
		f.check(restored.p.Restore(sentBy(t, f.p)))
		for _, node := range []*viewFixture{f, replayed, restored} {
			node.p.Settle()
			node.wantFirst("room", 51)
			node.wantFirst("jobs", 41)
		}
	})
}

// Its writer removed events outside the log, so the replay has brought them back.
func TestALogWithoutPoliciesIsTrimmedBeforeItInherits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := stopped(t, catalog.PutPolicy{Policy: raising}, catalog.PutPolicy{Policy: protocol.Policy{Pattern: "a"}}, upgrade)
		f.replayEvents("a", defaultEvents+5)
		f.logs[0].down.Store(false)
		f.add("a", 3)
		f.wantFirst("a", 6)
	})
}
