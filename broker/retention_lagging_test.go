package broker

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

func TestAFollowerThatRemovesEventsEarlyEndsUpLikeItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(20) {
			leader, random := newFixture(t, 1, protocol.Policy{Pattern: "t0", MaxEvents: 3}), rand.New(rand.NewPCG(seed, 0))
			follower, _ := newEdge(t, leader)
			p, applied := follower.ensureReplica(0), 0
			for i := range 100 {
				if topic := fmt.Sprint("t", random.IntN(4)); random.IntN(15) == 0 {
					_ = leader.DeleteTopic(t.Context(), topic) // it may not exist
				} else {
					leader.publish(topic, fmt.Sprint(i))
				}
				for entries := leader.logs[0].entries; applied < len(entries) && (i == 99 || random.IntN(5) < 2); applied++ {
					p.Apply(uint64(applied+1), entries[applied])
				}
				follower.Broker.Retention().followRemovals(t.Context(), p, p.NextTopics())
				if got, want := retainedUpTo(p, p.End()), retainedUpTo(leader.ensureReplica(0), p.End()); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: got positions %v, want %v", seed, i, got, want)
				}
			}
		}
	})
}

func retainedUpTo(p *replica.Replica, end uint64) (positions []uint64) {
	places, _, _ := p.Places(nil, 0, end, math.MaxInt, func(string) bool { return true })
	for _, at := range places {
		positions = append(positions, at.Position)
	}
	return positions
}
