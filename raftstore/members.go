package raftstore

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/raft"
	"github.com/pushd/pushd/protocol/sleep"
)

// Replica is a node's replica in a group's configuration.
type Replica struct {
	NodeID string
	Voter  bool
	ID     string // Raft server id: the node, and an incarnation unless it is 0
}

// Replicas returns the newest configuration in this log, which may not be committed yet.
func (g *Group) Replicas() []Replica {
	return replicasOf(g.raft.GetConfiguration().Configuration())
}

func replicasOf(c raft.Configuration) (replicas []Replica) {
	for _, s := range c.Servers {
		node, _ := splitReplicaID(string(s.ID))
		replicas = append(replicas, Replica{NodeID: node, Voter: s.Suffrage == raft.Voter, ID: string(s.ID)})
	}
	return replicas
}

// member returns the id of a node's replica in the configuration.
func (g *Group) member(nodeID string) (id string, ok bool) {
	for _, r := range g.Replicas() {
		if r.NodeID == nodeID {
			return r.ID, true
		}
	}
	return "", false
}

// rank returns how many voters come before this replica in the configuration, without the dead node.
func (g *Group) rank(dead string) (rank int, voter bool) {
	for _, r := range g.Replicas() {
		switch {
		case r.ID == g.transport.id():
			return rank, r.Voter
		case r.Voter && r.NodeID != dead:
			rank++
		}
	}
	return 0, false
}

// before reports whether this replica comes before another one in the configuration.
func (g *Group) before(other string) bool {
	for _, r := range g.Replicas() {
		switch r.ID {
		case g.transport.id():
			return true
		case other:
			return false
		}
	}
	return false
}

// AddLearner adds a node's replica without a vote. Only the leader can do it, and the node must have opened the group.
func (g *Group) AddLearner(ctx context.Context, nodeID string) error {
	id, err := g.identify(ctx, nodeID)
	if err != nil {
		return err
	}
	return g.change(ctx, func() raft.Future {
		return g.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, timeout(ctx))
	})
}

// Promote gives a node's replica a vote, and adds the replica if it is new. Only the leader can do it.
func (g *Group) Promote(ctx context.Context, nodeID string) error {
	id, ok := g.member(nodeID)
	if !ok {
		var err error
		if id, err = g.identify(ctx, nodeID); err != nil {
			return err
		}
	}
	return g.change(ctx, func() raft.Future {
		return g.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, timeout(ctx))
	})
}

// Demote takes the vote of a node's replica, which stays a learner. Only the leader can do it.
func (g *Group) Demote(ctx context.Context, nodeID string) error {
	id, ok := g.member(nodeID)
	if !ok {
		return nil
	}
	if err := g.awaitQuorumWithout(ctx, id); err != nil {
		return err
	}
	return g.change(ctx, func() raft.Future { return g.raft.DemoteVoter(raft.ServerID(id), 0, timeout(ctx)) })
}

// identify asks a node for the id of its replica.
func (g *Group) identify(ctx context.Context, nodeID string) (string, error) {
	if err := g.refuse(ctx); err != nil {
		return "", err
	}
	if old, ok := g.member(nodeID); ok {
		return "", fmt.Errorf("node %s has the replica %s in group %d already", nodeID, old, g.id)
	}
	id, err := g.transport.who(ctx, nodeID)
	if err != nil {
		return "", fmt.Errorf("ask %s for its replica of group %d: %w", nodeID, g.id, err)
	}
	return id, nil
}

// Remove removes a node's replica from the group. Only the leader can do it. The caller has to tell the node, which
// then calls DropGroup.
func (g *Group) Remove(ctx context.Context, nodeID string) error {
	id, ok := g.member(nodeID)
	if !ok {
		return nil
	}
	return g.remove(ctx, id)
}

func (g *Group) remove(ctx context.Context, id string) error {
	if err := g.awaitQuorumWithout(ctx, id); err != nil {
		return err
	}
	return g.change(ctx, func() raft.Future { return g.raft.RemoveServer(raft.ServerID(id), 0, timeout(ctx)) })
}

// awaitQuorumWithout waits until a majority of the voters other than one replica has the present configuration.
// A change takes effect before it is committed, so removing a voter beside an absent one would stop a working group.
func (g *Group) awaitQuorumWithout(ctx context.Context, id string) error {
	index := g.LastIndex()
	for !g.isOnQuorumWithout(id, index) {
		if !g.IsLeader() {
			return cmp.Or(g.refuse(ctx), ErrNotLeader)
		}
		if g.LastIndex() == index { // without a new entry, a follower that has refused one waits for CommitTimeout
			if err := g.Barrier(ctx); err != nil {
				return err
			}
		} else {
			sleep.For(ctx, resumePause)
		}
		if err := g.refuse(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (g *Group) isOnQuorumWithout(id string, index uint64) bool {
	progress, voters, have := g.Progress(), 0, 0
	for _, r := range g.Replicas() {
		if r.Voter && r.ID != id {
			if voters++; r.ID == g.transport.id() || progress[r.NodeID].Acked >= index {
				have++
			}
		}
	}
	return voters == 0 || have > voters/2 // Raft refuses to remove the last voter
}

// Retire removes one replica that was replaced, since its node lost its data. The old replica can never vote again, and
// the new one can be added only after this. It returns the node, "" if there is no such replica. Only the leader can do
// it.
func (g *Group) Retire(ctx context.Context) (nodeID string, err error) {
	if !g.IsLeader() {
		return "", nil
	}
	for _, r := range g.Replicas() {
		if now, gone := g.transport.replacedBy(r.ID); gone {
			if err := g.remove(ctx, r.ID); err != nil {
				return r.NodeID, fmt.Errorf("remove replica %s, which was replaced by %s: %w", r.ID, now, err)
			}
			return r.NodeID, nil
		}
	}
	return "", nil
}

func (g *Group) change(ctx context.Context, begin func() raft.Future) error {
	if err := g.refuse(ctx); err != nil {
		return err
	}
	if err := g.await(ctx, begin()); err != nil {
		return g.outcome(err)
	}
	return nil
}
