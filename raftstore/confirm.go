package raftstore

import (
	"context"

	"github.com/hashicorp/raft"
)

// Confirm returns nil once this replica has applied every entry that any leader acknowledged before the call. It is
// Raft's read index: the replica is established, and a quorum still accepts its term. A lease would not do, because
// followers replace a leader as soon as its connection breaks.
//
// Confirm costs one round trip and writes nothing. If ctx has ended, it succeeds only in a group of one replica.
func (g *Group) Confirm(ctx context.Context) error {
	term := g.Term()
	if err := g.establishedSoon(ctx, term); err != nil || !g.transport.hasFollowers() {
		return err
	}
	if err := g.refuse(ctx); err != nil {
		return err
	}
	if err := g.mayLead(); err != nil { // heartbeats would keep the followers from replacing this leader
		return err
	}
	if !g.most(ctx, func(r Replica) bool { return g.transport.acceptsTerm(r.ID, term) }) || g.Term() != term {
		return errNoMajority
	}
	return nil
}

// establishedSoon is Established, but does not wait for a long replay: callers confirm several groups at once.
func (g *Group) establishedSoon(ctx context.Context, term uint64) error {
	if !g.IsLeader() {
		return ErrNotLeader
	}
	if g.established.Load() == term {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, establishWait)
	defer cancel()
	return g.Established(ctx)
}

// hasFollowers reports whether this replica has sent an append as a leader. An established leader of
// several voters has.
func (p *groupTransport) hasFollowers() bool {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	return len(p.lead.followers) > 0
}

// acceptsTerm sends a heartbeat at once, and reports whether the follower knows no newer term.
func (p *groupTransport) acceptsTerm(id string, term uint64) bool {
	var a raft.AppendEntriesResponse
	err := p.small(raft.ServerID(id), &a, func(dst []byte, to route, request uint64) []byte {
		return appendAppend(dst, to, request, &raft.AppendEntriesRequest{Term: term})
	})
	return err == nil && a.Term == term
}
