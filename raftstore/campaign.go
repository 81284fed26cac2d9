package raftstore

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/pushd/pushd/protocol/sleep"
)

// campaign makes this replica stand for election when no leader is known and a quorum would vote for it. hashicorp/raft
// alone would wait for HeartbeatTimeout before it asks for votes, and for ElectionTimeout before it asks again. To ask
// first does no harm: a replica that knows a leader promises no vote.
func (g *Group) campaign() {
	yieldToFirst(g)
	for wait := campaignFirst; ; wait = campaignEvery {
		for g.campaignOnce(wait) {
			wait = campaignEvery
		}
		select {
		case <-g.unled:
		case <-g.transport.ctx.Done():
			return
		}
		// If this replica was the leader, its followers learn by the question that it no longer leads.
		if g.transport.pause(campaignFirst) {
			if term, state := g.leaderless(); state != raft.Shutdown {
				g.wouldWin(term + 1)
			}
		}
	}
}

// campaignOnce waits, and then stands for election if this replica would win. It returns false if a leader is known.
func (g *Group) campaignOnce(wait time.Duration) bool {
	before := g.Term()
	rank, _ := g.rank("")
	if !g.transport.pause(wait + time.Duration(rank)*rankStep) {
		return false
	}
	term, state := g.leaderless()
	if state == raft.Shutdown {
		return false
	}
	// In a new term, another replica is standing for election. On a busy machine that takes a while.
	if term != before || g.mayLead() != nil || g.isStalled() || !g.wouldWin(term+1) {
		return true
	}
	if now, state := g.leaderless(); now == term && state != raft.Shutdown {
		g.transport.stand(term, state)
	}
	return true
}

// wouldWin reports whether enough voters would vote for this replica.
func (g *Group) wouldWin(term uint64) bool {
	index, last := g.lastEntry()
	q := &raft.RequestPreVoteRequest{RPCHeader: header(g.transport.id()), Term: term, LastLogIndex: index, LastLogTerm: last}
	return g.most(g.transport.ctx, func(r Replica) bool {
		var a raft.RequestPreVoteResponse
		return g.transport.RequestPreVote(raft.ServerID(r.ID), "", q, &a) == nil && a.Granted
	})
}

// reachesMost reports whether a majority of the voters answers this replica.
func (g *Group) reachesMost() bool {
	ctx, cancel := context.WithTimeout(g.transport.ctx, handoverLook)
	defer cancel()
	return g.most(ctx, func(r Replica) bool {
		_, err := g.transport.who(ctx, r.NodeID)
		return err == nil
	})
}

// most asks all other voters at once, and reports whether a majority says yes. This replica counts as a yes.
func (g *Group) most(ctx context.Context, ask func(Replica) bool) bool {
	voters := slices.DeleteFunc(g.Replicas(), func(r Replica) bool { return !r.Voter })
	answers := make(chan bool, len(voters))
	for _, r := range voters {
		if !g.store.mux.spawn(func() { answers <- r.ID == g.transport.id() || ask(r) }) {
			return false
		}
	}
	votes := 0
	for range voters {
		select {
		case yes := <-answers:
			if yes {
				votes++
			}
		case <-ctx.Done():
			return false
		}
		if votes > len(voters)/2 {
			return true
		}
	}
	return false
}

// lastEntry returns the index and the term of the newest entry, which may only be in a snapshot.
func (g *Group) lastEntry() (index, term uint64) {
	index = g.log.Last()
	if m := g.snapshots.newest(); m != nil && m.Index >= index {
		return m.Index, m.Term
	}
	return index, g.log.TermOf(index)
}

// stand begins an election. A replica that is a candidate already would wait for ElectionTimeout, so its candidacy is
// ended first.
func (p *groupTransport) stand(term uint64, state raft.RaftState) {
	if state == raft.Candidate {
		p.endCandidacy(&raft.RequestVoteRequest{RPCHeader: header(p.id()), Term: term})
	}
	p.inject()
}

// replaceLeaders makes this node's replicas stand for election in all groups that another node leads, in order of rank.
func (m *mux) replaceLeaders(node string) {
	for _, p := range m.allTransports() {
		if rank, term, ok := p.rankAfter(node); ok {
			m.spawn(func() { m.replaceLeader(p, node, rank, term) })
		}
	}
}

func (m *mux) leads(node string) bool {
	for _, p := range m.allTransports() {
		if _, _, ok := p.rankAfter(node); ok {
			return true
		}
	}
	return false
}

// rankAfter returns this replica's rank among the possible successors of a node. ok is false unless that node leads the
// group.
func (p *groupTransport) rankAfter(node string) (rank int, term uint64, ok bool) {
	leader, term, ok := p.replica.following()
	if at, _ := splitReplicaID(leader); !ok || at != node {
		return 0, 0, false
	}
	rank, voter := p.replica.rank(node)
	return rank, term, voter
}

// replaceLeader stands for election after the replicas with lower ranks had time to do so, unless one of them did.
func (m *mux) replaceLeader(p *groupTransport, dead string, rank int, term uint64) {
	if !p.pause(time.Duration(rank) * rankStep) {
		return
	}
	if _, now, ok := p.rankAfter(dead); ok && now == term {
		p.inject()
	}
}

// replaceResigned replaces a leader that asks for votes, and so no longer leads. No other replica may be able to reach
// it. But as long as its messages arrive, no other leader can be elected. A late question, from before the leader won
// its term, is ignored.
func (p *groupTransport) replaceResigned(q *raft.RequestPreVoteRequest) {
	leader, term, ok := p.replica.following()
	if !ok || leader != string(q.ID) || q.Term <= term {
		return
	}
	node, _ := splitReplicaID(leader)
	if rank, voter := p.replica.rank(node); voter {
		p.mux.spawn(func() {
			if p.pause(standAfter) {
				p.mux.replaceLeader(p, node, rank, term)
			}
		})
	}
}

// standAgainst stands for election after this replica has refused its vote to a candidate, in two cases:
//
//   - This replica is a follower with newer entries, so the candidate may not win. This one had let the candidate go
//     first by rank, and would now wait for HeartbeatTimeout.
//   - This replica is a candidate, too, and comes first in the configuration. Both have voted for themselves, and would
//     wait for ElectionTimeout.
//
// If other replicas elect the candidate, this replica hears of it within standAfter, and does nothing.
func (p *groupTransport) standAgainst(q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) {
	more, same := p.log.Compare(q.LastLogIndex, q.LastLogTerm)
	if a.Granted || !more && (!same || !p.replica.before(string(q.ID))) {
		return
	}
	p.mux.spawn(func() {
		if !p.pause(standAfter) {
			return
		}
		term, state := p.replica.leaderless()
		switch {
		case term != q.Term:
		case state == raft.Follower && more && q.LeadershipTransfer:
			p.inject()
		case state == raft.Candidate:
			p.endCandidacy(q)
			p.inject()
		}
	})
}

// endCandidacy ends the candidacy of this replica. hashicorp/raft does that only when it hears of a newer term. So this
// sends it a request for a vote in the next term, as if the other candidate had begun one.
func (p *groupTransport) endCandidacy(other *raft.RequestVoteRequest) {
	q := &raft.RequestVoteRequest{RPCHeader: other.RPCHeader, Term: other.Term + 1, LeadershipTransfer: true}
	p.deliver(raft.RPC{Command: q, RespChan: make(chan raft.RPCResponse, 1)})
}

// pause waits. It returns false if the replica was closed meanwhile.
func (p *groupTransport) pause(d time.Duration) bool { return sleep.For(p.ctx, d) }
