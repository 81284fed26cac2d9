package raftstore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestAnyMajorityElectsALeaderAfterChangesOfMembership changes a group's replicas while nodes are down, and interrupts some
// changes. Then it leaves only a bare majority of the voters up, beside some former ones. PUSHD_HISTORIES sets how many
// histories are played.
func TestAnyMajorityElectsALeaderAfterChangesOfMembership(t *testing.T) {
	first := crashSeed(t)
	for seed := first; seed < first+numberFrom(t, "PUSHD_HISTORIES", 8); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				h := &membershipHistory{cluster: newCluster(t, 5, nil), chance: rand.New(rand.NewPCG(seed, 1)), led: map[uint64]string{}}
				h.play()
			})
		})
	}
}

type membershipHistory struct {
	*cluster
	chance *rand.Rand
	acked  []string
	led    map[uint64]string // by term
}

func (h *membershipHistory) play() {
	founders := h.ids()[:3]
	for _, id := range h.ids() {
		h.net.(*virtualNetwork).hosts.Degrade(id, 0, 2*time.Millisecond) // so that a change can be interrupted
		if slices.Contains(founders, id) {
			h.open(id, 1, founders)
		} else {
			h.open(id, 1, nil)
		}
	}
	for range 4 {
		for range 4 {
			h.change(h.commit())
		}
		h.keepMajority(h.commit())
	}
	h.commit()
}

// commit stores an entry, and checks that its leader is the only one of its term and has all earlier entries.
func (h *membershipHistory) commit() *testNode {
	h.acked = append(h.acked, fmt.Sprint("entry ", len(h.acked)))
	h.propose(1, h.acked[len(h.acked)-1])
	leader := h.leader(1)
	if got := leader.machines[1].all(); !slices.Equal(got, h.acked) {
		h.t.Fatalf("%s leads with %q, want %q", leader.id, got, h.acked)
	}
	for id, n := range h.nodes {
		if g := n.groups[1]; n.store != nil && g.IsLeader() {
			if other := h.led[g.Term()]; other != "" && other != id {
				h.t.Fatalf("%s and %s both led term %d", id, other, g.Term())
			}
			h.led[g.Term()] = id
		}
	}
	return leader
}

func votersIn(g *Group) (ids []string) {
	for _, r := range g.Replicas() {
		if r.Voter {
			ids = append(ids, r.NodeID)
		}
	}
	return ids
}

// change adds or takes one vote. One time in four, the leader restarts meanwhile.
func (h *membershipHistory) change(leader *testNode) {
	g, id := leader.groups[1], h.ids()[h.chance.IntN(len(h.nodes))]
	do := []func(context.Context, string) error{g.Remove, g.Demote}[h.chance.IntN(2)]
	switch voters := votersIn(g); {
	case !slices.Contains(voters, id):
		h.revive(id)
		do = g.Promote
	case id == leader.id || len(voters) <= 3:
		id, do = "", g.TransferLeadership
	}
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { _ = do(ctx, id) }) // it may lack a quorum
	if h.chance.IntN(4) == 0 {
		time.Sleep(time.Duration(h.chance.Int64N(int64(20 * time.Millisecond))))
		h.stop(leader.id)
	}
	wg.Wait()
	h.revive(leader.id)
}

// keepMajority prefers the voters that are down, since they have missed the most.
func (h *membershipHistory) keepMajority(leader *testNode) {
	voters := votersIn(leader.groups[1])
	h.chance.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	down := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return h.nodes[id].store != nil })
	up := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return h.nodes[id].store == nil })
	kept := slices.Concat(down, up)[:len(voters)/2+1]
	for _, id := range h.ids() {
		if !slices.Contains(voters, id) && h.chance.IntN(2) == 0 {
			kept = append(kept, id)
		} else if !slices.Contains(kept, id) && h.nodes[id].store != nil {
			h.stop(id)
		}
	}
	for _, id := range kept {
		h.revive(id)
	}
}

func (c *cluster) revive(id string) {
	if c.nodes[id].store == nil {
		c.start(id)
		c.open(id, 1, nil)
	}
}

func TestAFormerReplicaCannotDeposeTheLeader(t *testing.T) {
	// After a second the leader still tries to tell the replica of its removal, and after five minutes it has given up.
	for _, tc := range []struct {
		replaced bool
		away     time.Duration
	}{{false, time.Second}, {true, time.Second}, {false, 5 * time.Minute}, {true, 5 * time.Minute}} {
		t.Run(fmt.Sprintf("replaced=%v,away=%v", tc.replaced, tc.away), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := newCluster(t, 4, nil)
				for _, id := range c.ids()[:3] {
					c.open(id, 1, c.ids()[:3])
				}
				c.open("node-4", 1, nil)
				leader := c.leader(1)
				g, former := leader.groups[1], c.otherThan(leader)
				c.stop(former)
				for range 2 { // the pipeline gives way to single appends, which wait for the node
					c.propose(1, "missed")
					time.Sleep(holdFor + appendTimeout)
				}
				err := g.Remove(c.bounded(), former)
				if tc.replaced {
					err = errors.Join(err, g.Promote(c.bounded(), "node-4"))
				}
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(tc.away)
				term := g.Term()
				c.revive(former)
				for range 5 {
					c.nodes[former].groups[1].transport.inject() // skips the pre-vote, and overrides a known leader
					time.Sleep(5 * time.Second)
				}
				if !g.IsLeader() || g.Term() != term {
					t.Errorf("got term %d and leads=%v, want that it still leads term %d", g.Term(), g.IsLeader(), term)
				}
			})
		})
	}
}

func TestAnInterruptedRemovalLeavesAMajorityThatCanElect(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 4, nil)
		c.openAll(1)
		c.propose(1, "before")
		leader := c.leader(1)
		time.Sleep(time.Second)
		others := slices.DeleteFunc(c.ids(), func(id string) bool { return id == leader.id })
		c.stop(others[0])
		c.stop(others[1])
		if leader.groups[1].Remove(c.bounded(), others[2]) == nil {
			t.Fatal("the removal succeeded without a quorum")
		}
		c.stop(leader.id)
		c.revive(others[0])
		c.revive(others[1])
		c.propose(1, "after")
	})
}

// The replica takes both candidates for the same known voter, so only their addresses tell them apart.
func TestAReplicaGrantsOneVotePerTermToCandidatesThatItDoesNotKnow(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 5, nil)
		voter := c.open("node-1", 1, c.ids()[:3]) // whose peers never open the group, so it has no leader
		time.Sleep(time.Second)
		q := raft.RequestVoteRequest{Term: voter.Term() + 1, LastLogIndex: voter.LastIndex() + 1, LastLogTerm: voter.Term()}
		for _, ask := range []struct {
			candidate string
			granted   bool
		}{{"node-4", true}, {"node-5", false}} {
			var a raft.RequestVoteResponse
			err := c.open(ask.candidate, 1, nil).transport.RequestVote(raft.ServerID(voter.transport.id()), "", &q, &a)
			if err != nil || a.Granted != ask.granted || a.Term != q.Term {
				t.Errorf("%s: got %v and granted=%t in term %d, want %t in term %d", ask.candidate, err, a.Granted, a.Term, ask.granted, q.Term)
			}
		}
	})
}
