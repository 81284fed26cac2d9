package replica

import (
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/protocol"
)

// oldFixture returns a replica whose log has earlier rules.
func oldFixture(t *testing.T, rules command.Rules, holders []command.Holder, policies ...protocol.Policy) *fixture {
	f := newEmptyFixture(t)
	f.logUnder(rules, holders, policies...)
	return f
}

func (f *fixture) wantFirstOffset(topic string, want uint64) {
	f.t.Helper()
	f.p.Settle()
	if got := f.p.topics.Find(topic).First; got != want {
		f.t.Errorf("%s: got first offset %d, want %d", topic, got, want)
	}
}

func TestWithoutTrimsTheNextPublishRemovesFinishedEvents(t *testing.T) {
	f := oldFixture(t, command.RulesWithoutTrims, holderOf(worker, "job.*"))
	f.store(16_000, 1, "job.%d")
	f.wantFirstOffset("job.0", 1)

	f.setProgress(consumer.Progress, consumer.State{Floor: 16_000, Open: []consumer.OpenEvent{{Position: 5_000}}})
	f.check(f.p.Restore(snapOf(t, f.p), ""))
	f.wantFirstOffset("job.0", 1)
	f.store(1, 1, "job.%d")
	f.wantFirstOffset("job.0", 5_000)

	f.setProgress(consumer.Progress, consumer.State{Floor: 16_001})
	f.store(1, 1, "job.%d")
	f.wantFirstOffset("job.0", 6_003)
}

func TestEachOfTheRulesKeepsItsOwnLimitsInAReplay(t *testing.T) {
	const consumerDead, webhookDead = protocol.ConsumerDeadPrefix + "0", protocol.WebhookDeadPrefix + "0"
	for rules, want := range map[command.Rules]struct{ jobByCount, jobByAge, consumerDead, webhookDead uint64 }{
		command.RulesWithoutHolds: {2, 10_002, 2, 2},
		command.RulesWithoutTrims: {1, 10_002, 1, 2},
		command.RulesWithTrims:    {1, 1, 1, 1},
	} {
		f := oldFixture(t, rules, holderOf(worker, "job.*"))
		f.store(10_001, 1, "job.%d")
		f.store(1, 1, protocol.ConsumerDeadPrefix+"%d")
		f.store(1, 1, protocol.WebhookDeadPrefix+"%d")
		f.wantFirstOffset("job.0", want.jobByCount)
		f.logTime(25 * time.Hour)
		f.logUnder(command.CurrentRules, holderOf(worker, "job.*")) // it brings nothing back
		f.wantFirstOffset("job.0", want.jobByAge)
		f.wantFirstOffset(consumerDead, want.consumerDead)
		f.wantFirstOffset(webhookDead, want.webhookDead)
	}
}

// Only the leader has removed the open event by the last publish.
func TestWithoutTrimsAnExpiredEventHoldsNothingBackOnAnyReplica(t *testing.T) {
	w := newTwins(t, 0)
	policy := protocol.Policy{Pattern: "a", MaxAge: "30s", MaxEvents: 2, WhenFull: protocol.WhenFullReject}
	change := command.PolicyChange{Sequence: 1, Rules: command.RulesWithoutTrims, Edits: []catalog.PolicyEdit{{Policy: policy}}, Holders: holderOf(worker, "a")}
	w.apply("policy", change.Encode())
	state := consumer.State{Floor: 5, Open: []consumer.OpenEvent{{Position: 1}}}
	w.apply("progress", command.EncodeConsumers(0, []consumer.Change{{Kind: consumer.Put, ID: worker, Epoch: 1, State: consumer.AppendState(nil, &state)}}))
	for _, pause := range []time.Duration{0, 20 * time.Second, 0, 0, 0} {
		w.now = w.now.Add(pause)
		w.apply("publish", entryOf("a", w.now.UnixNano(), nil))
	}
	w.now = w.now.Add(15 * time.Second)
	w.apply("wait", command.EncodeForget(w.now.UnixNano(), nil))
	w.apply("publish", entryOf("a", w.now.UnixNano(), nil))
	w.compare()
	if got := w.follower.topics.Find("a").First; got != 5 {
		t.Errorf("got first offset %d, want 5", got)
	}
}
