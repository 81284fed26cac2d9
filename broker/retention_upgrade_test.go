package broker

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/protocol"
)

// The first policy change of a log, at revision 1, under each of the earlier rules. It lists no policies.
var (
	firstChangeWithoutHolds = []byte{1, 14, 0, 1, 1, 0, 0}
	firstChangeWithoutTrims = []byte{5, 14, 0, 1, 1, 0, 0, 0}
)

// stopped returns a node that leads no partition yet, so that a test can replay an old log on it.
func stopped(t *testing.T, changes ...catalog.Command) *viewFixture {
	f := newViewFixture(t)
	f.logs[0].down.Store(true)
	for _, c := range changes {
		_, _ = f.source.Commit(t.Context(), c.Encode())
	}
	f.source.deliver()
	return f
}

// replayEntry applies an entry that an earlier release has logged.
func (f *viewFixture) replayEntry(entry []byte) {
	log := f.logs[0]
	log.mu.Lock()
	defer log.mu.Unlock()
	log.entries = append(log.entries, entry)
	f.p.Apply(uint64(len(log.entries)), entry)
}

func (f *viewFixture) replayEvents(topic string, n int) {
	for range n {
		f.replayEntry(entryOf(topic, time.Now().UnixNano(), nil))
	}
}

func (f *viewFixture) wantSettled(want bool) {
	f.t.Helper()
	if got := f.Retention().Settle(0); got != want {
		f.t.Errorf("the replica may serve subscribers: got %v, want %v", got, want)
	}
}

func TestALogWithoutPoliciesIsHeldAndNotServedUntilItsLeaderLogsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := stopped(t, catalog.PutPolicy{Policy: protocol.Policy{Pattern: "a", MaxEvents: 2}})
		f.replayEvents("a", 5)
		time.Sleep(time.Second)
		f.wantFirst("a", 1)
		f.wantSettled(false)

		f.source.cut.Store(true)
		time.Sleep(time.Minute)
		f.logs[0].down.Store(false)
		f.add("a", 1) // it follows suspended policies
		f.wantFirst("a", 1)
		f.wantSettled(false)

		f.source.cut.Store(false)
		time.Sleep(time.Second)
		f.wantSettled(true)
		f.wantFirst("a", 5)
	})
}

func TestOtherReplicasAreServedWithoutTheCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		empty, old, suspended := stopped(t), stopped(t), newViewFixture(t)
		old.replayEntry(firstChangeWithoutHolds)
		old.replayEvents("a", 1)
		suspended.add("a", 1)
		for _, f := range []*viewFixture{empty, old, suspended} {
			f.source.cut.Store(true)
		}
		time.Sleep(time.Minute)
		suspended.add("a", 1)
		if !suspended.p.IsHeld() {
			t.Error("the policies are not suspended")
		}
		for _, f := range []*viewFixture{empty, old, suspended} {
			f.wantSettled(true)
		}
	})
}

// The cluster was stopped for longer than max_age. Under the rules of its log, the next time in it would remove the backlog.
func TestALeaderLogsTheCurrentRulesBeforeAnyOtherEntry(t *testing.T) {
	hook := &catalog.Webhook{ID: "w", Revision: 1, Spec: protocol.WebhookSpec{Topics: []string{"held"}}}
	progress := []consumer.Change{{Kind: consumer.Put, ID: hook.ID, Epoch: 1, State: consumer.AppendState(nil, &consumer.State{})}}
	for name, first := range map[string][]byte{"no policies": nil, "no holds": firstChangeWithoutHolds, "no trims": firstChangeWithoutTrims} {
		for _, confirmed := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				f, before := stopped(t, catalog.PutWebhook{Webhook: hook}), time.Now().Add(-48*time.Hour).UnixNano()
				if first != nil {
					f.replayEntry(first)
				}
				f.replayEntry(command.EncodeConsumers(before, progress))
				f.replayEntry(entryOf("held", before, nil))
				f.replayEntry(entryOf("plain", before, nil))
				replayed := len(f.logs[0].entries)
				f.source.cut.Store(!confirmed)
				f.logs[0].down.Store(false)
				f.add("other", 1)
				f.source.cut.Store(false)
				time.Sleep(time.Second)
				synctest.Wait()
				if next := f.logs[0].entries[replayed]; !bytes.HasPrefix(next, []byte{7, 14}) || !f.p.Policies().InForce() {
					t.Errorf("%s, confirmed %v: the leader began with %x, want the current rules, and in force by now", name, confirmed, next)
				}
				f.wantFirst("held", 1)
				f.wantFirst("plain", 2)
			})
		}
	}
}

func TestAnUnusedPartitionStaysEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newViewFixture(t)
		f.put(protocol.Policy{Pattern: "a", MaxEvents: 2})
		time.Sleep(time.Minute)
		if got := f.p.Applied(); got != 0 {
			t.Errorf("got %d entries, want none", got)
		}
	})
}
