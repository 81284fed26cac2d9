package replica

import (
	"testing"
	"time"

	"github.com/pushd/pushd/broker/command"
	"github.com/pushd/pushd/broker/consumer"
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
