package raftstore

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// In Raft, a replica votes by term and log, whatever its configuration says (section 4.1 of the dissertation). It may have
// missed the entries that made the candidate a voter, and only a leader can send them. hashicorp/raft refuses such a
// candidate. But it looks up a request's ID, and gives the vote to its Addr.

// vouch returns a request as hashicorp/raft has to see it: a candidate that may know better gets the ID of a known voter.
func (g *Group) vouch(command any) any {
	switch q := command.(type) {
	case *raft.RequestVoteRequest:
		vouched := *q
		vouched.ID = g.voterFor(q.ID, q.LastLogIndex, q.LastLogTerm)
		return &vouched
	case *raft.RequestPreVoteRequest:
		vouched := *q
		vouched.ID = g.voterFor(q.ID, q.LastLogIndex, q.LastLogTerm)
		return &vouched
	}
	return command
}

// voterFor returns the id under which a candidate is looked up. Only a newer log can have a configuration that this replica
// has missed, and only a group without a leader needs it. So a removed replica still cannot raise the group's term.
func (g *Group) voterFor(candidate []byte, lastIndex, lastTerm uint64) []byte {
	index, term := g.lastEntry()
	if _, led := g.Leader(); led || lastTerm < term || lastTerm == term && lastIndex <= index {
		return candidate
	}
	replicas := g.Replicas()
	if at := slices.IndexFunc(replicas, func(r Replica) bool { return r.Voter }); at >= 0 {
		return []byte(replicas[at].ID)
	}
	return candidate
}

// withholdRemoval delays an append that tells a replica that it has no vote, until that configuration is committed. If only
// that replica had the entry when the leader failed, it would refuse the others' shorter logs, which still need its vote.
// Raft lets it stand for election then (section 4.2.2), but hashicorp/raft does not.
func (p *groupTransport) withholdRemoval(id string, q *raft.AppendEntriesRequest) error {
	g := p.replica
	votes := func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter }
	for _, e := range q.Entries {
		// An entry of an earlier term may have a successor that makes the replica part of the quorum.
		if e.Type != raft.LogConfiguration || e.Term != q.Term || slices.ContainsFunc(raft.DecodeConfiguration(e.Data).Servers, votes) {
			continue
		}
		for g.raft.CommitIndex() < e.Index {
			if !p.pause(commitLook) || !g.IsLeader() || g.Term() != q.Term {
				return ErrNotLeader
			}
		}
	}
	return nil
}

var errFormerReplica = errors.New("the replica was removed from the group")

// ignoreFormer returns an error if a replica that was removed responds with a newer term. hashicorp/raft goes on sending
// to it while an append waits for its node, and would step down although no member has that term.
func (p *groupTransport) ignoreFormer(id string, sentTerm, respondedTerm uint64) error {
	if respondedTerm > sentTerm && !slices.ContainsFunc(p.replica.Replicas(), func(r Replica) bool { return r.ID == id }) {
		return errFormerReplica
	}
	return nil
}
