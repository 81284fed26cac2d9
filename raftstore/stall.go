package raftstore

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/wal"
)

// hashicorp/raft stores terms and votes on its main goroutine, and its timeouts assume that this takes no time. On a
// slow disk, every vote would arrive after its election has ended.

// Stall returns how slow this node's disk is. It never waits for the disk.
func (s *Store) Stall() wal.Stall { return s.wal.Stall() }

// KeepLeading lets this replica lead for a while although its disk hangs, because no other could be elected. Otherwise it
// stops its heartbeats then, so that the followers elect.
func (g *Group) KeepLeading(d time.Duration) { g.keepsUntil.Store(new(time.Now().Add(d))) }

// LooksDead reports whether this replica withholds its heartbeats, if it leads: for its disk, or because it stands aside. It
// may never learn of its successor.
func (g *Group) LooksDead() bool { return g.mayLead() != nil }

// mayLead returns an error if this replica has to look dead to its followers.
func (g *Group) mayLead() error {
	if g.standsAside() {
		return errStandsAside
	}
	err := g.store.wal.Healthy()
	if err == nil {
		return nil
	}
	if until := g.keepsUntil.Load(); until != nil && time.Now().Before(*until) {
		return g.store.wal.Failed()
	}
	return err
}

var errWaitsForDisk = errors.New("the replica is waiting for its disk")

// isStalled reports whether the main goroutine is storing a term or a vote on a slow disk. The replica then neither stands
// for election nor grants a pre-vote, so that the election in progress can finish. It also refuses heartbeats at once: a
// timeout would close the connections of all groups, with the votes that are due on them.
func (g *Group) isStalled() bool {
	return g.storesVote.Load() && g.store.wal.Stall().Sync > promptSync
}

// electionTimer lets a candidate wait for the votes of slow disks.
type electionTimer struct {
	mu       sync.Mutex // guards extended, and orders the changes of the configuration
	extended bool
}

// extendElection makes the current election and those after it last for slowVote. A candidate that loses does not wait so
// long, since [Group.campaign] stands again as soon as a quorum would vote.
func (g *Group) extendElection() {
	t := &g.electionTimer
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, state := g.leaderless(); state == raft.Candidate && !t.extended {
		t.extended = true
		g.setElectionTimeout(max(slowVote, g.store.opts.HeartbeatTimeout))
	}
}

// endElection restores the ordinary timeout, which also limits leadership transfers.
func (g *Group) endElection() {
	t := &g.electionTimer
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.extended {
		t.extended = false
		g.setElectionTimeout(g.store.opts.HeartbeatTimeout)
	}
}

// setElectionTimeout also restarts the timer of an election in progress, which hashicorp/raft does only when the heartbeat
// timeout shrinks.
func (g *Group) setElectionTimeout(d time.Duration) {
	c := g.raft.ReloadableConfig()
	for _, extra := range []time.Duration{time.Nanosecond, 0} {
		c.HeartbeatTimeout, c.ElectionTimeout = g.store.opts.HeartbeatTimeout+extra, d+extra
		_ = g.raft.ReloadConfig(c) // the values are valid
	}
}
