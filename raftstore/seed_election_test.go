package raftstore

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// seededCluster has an unopened group 1 on three nodes, and no timeout that ends within a test.
func seededCluster(t *testing.T) *cluster {
	c := newCluster(t, 3, func(o *Options) { o.HeartbeatTimeout = time.Hour })
	for _, n := range c.nodes {
		if err := n.store.Seeds().Put(1, 1, c.ids(), echoSnapshot{}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func oneWay(command any) inbound {
	return inbound{command: command, answer: make(chan raft.RPCResponse, 1)}
}

func TestALeaderReplacesAConflictingEntryThatFollowsASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := seededCluster(t)
		g := c.open("node-1", 1, nil)
		for i, data := range []string{"lost", "kept"} {
			term := uint64(2 + i)
			q := &raft.AppendEntriesRequest{
				RPCHeader: header("node-2"), Term: term, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: uint64(2 * i),
				Entries: []*raft.Log{{Index: 2, Term: term, Data: []byte(data)}},
			}
			if in := oneWay(q); i == 0 {
				g.transport.deliver(raft.RPC{Command: q, RespChan: in.answer})
				<-in.answer
			} else if err := g.transport.queue(in); err != nil {
				t.Fatal(err)
			}
		}
		sm := c.nodes["node-1"].machines[1]
		if sm.wait(t, 1); !slices.Equal(sm.all(), []string{"kept"}) {
			t.Errorf("got %q, want only the entry of the later term", sm.all())
		}
	})
}

func TestTheLoserOfAnElectionAcceptsALeadershipTransfer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := seededCluster(t)
		g := c.open("node-1", 1, nil)
		g.transport.inject()
		winner := &raft.AppendEntriesRequest{RPCHeader: header("node-2"), Term: 2}
		g.transport.deliver(raft.RPC{Command: winner, RespChan: make(chan raft.RPCResponse, 1)})
		g.wouldWin(3) // follows the vote requests, which find no open replica
		c.open("node-2", 1, nil)
		c.open("node-3", 1, nil)
		if err := g.transport.acceptTransfer(oneWay(&raft.TimeoutNowRequest{RPCHeader: header("node-2")})); err != nil {
			t.Fatal(err)
		}
		c.propose(1, "a") // fails unless the transfer starts an election
	})
}
