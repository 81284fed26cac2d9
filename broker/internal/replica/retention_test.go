package replica

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestARestoreBetweenTwoStepsOfRetentionIsHarmless(t *testing.T) {
	f := newFixture(t)
	p := f.p
	f.store(10, 1, "a%d")
	state := snapOf(t, p)
	p.trimChanged()
	due := p.dueAges(f.now.Add(48 * time.Hour))
	if err := p.Restore(state, ""); err != nil { // InstallSnapshot
		t.Fatal(err)
	}
	for age := range due { // must not panic
		p.trimAge(age, f.now.UnixNano())
	}
}

func TestApplyLeavesAWidePolicyChangeToTheBackground(t *testing.T) {
	const n = 10 * enforceChunk
	f := newFixture(t)
	f.store(2*n, n, "t.%d")
	f.logPolicies(nil, protocol.Policy{Pattern: "**", MaxEvents: 1})
	if removed := 2*n - f.p.segments[0].Live; removed > enforceChunk {
		t.Errorf("Apply trimmed %d topics, want at most %d", removed, enforceChunk)
	}
	if f.pass(0); f.p.segments[0].Live != n {
		t.Errorf("got %d events, want %d", f.p.segments[0].Live, n)
	}
}

func TestDeferredEnforcementRetainsTheSameEvents(t *testing.T) {
	const n = 3 * enforceChunk
	seeds := uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		run := func(eager bool) []protocol.TopicInfo {
			f, chance := newFixture(t), rand.New(rand.NewPCG(seed, 9))
			for step := range 24 {
				f.logPolicies(nil, protocol.Policy{
					Pattern: []string{"**", "a.*", "b.*", "a.99", "a.5", "b.12"}[chance.IntN(6)], MaxAge: []string{"", "", "4s"}[chance.IntN(3)],
					MaxEvents: chance.Uint64N(9), MaxBytes: 100 * chance.Uint64N(4),
				})
				if eager {
					f.p.policies.trim(f.p.LogTime())
				} else if step == 21 && f.p.Restore(snapOf(t, f.p), "") != nil {
					t.Fatal("cannot restore")
				}
				f.now = f.now.Add(time.Second)
				f.store(chance.IntN(2*n), n, []string{"a.%d", "b.%d"}[chance.IntN(2)])
			}
			f.p.policies.trim(f.p.LogTime())
			return f.p.List("", "", "", 2*n)
		}
		if !reflect.DeepEqual(run(true), run(false)) {
			t.Errorf("seed %d: the replicas differ", seed)
		}
	}
}

func BenchmarkDeferralExpire(b *testing.B) {
	for _, topics := range []int{1000, 100_000} {
		b.Run(fmt.Sprint("topics=", topics), func(b *testing.B) {
			f := newFixture(b, protocol.Policy{Pattern: "**", MaxAge: "1h"})
			f.store(topics, topics, "t.%d")
			f.p.Settle()
			for b.Loop() {
				f.p.Settle()
			}
		})
	}
}
