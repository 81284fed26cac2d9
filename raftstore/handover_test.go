package raftstore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestALeaderTakesEntriesHoweverOftenAHandOverFailed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		silent := c.otherThan(lead)
		c.silence(silent)
		defer c.unsilence()
		c.propose(1, "b") // the silent one lacks it
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			if err := lead.groups[1].TransferLeadership(ctx, silent); err == nil {
				t.Error("the lead went to a node that says nothing")
			}
			cancel()
		}
		ctx, cancel := context.WithTimeout(t.Context(), hang)
		defer cancel()
		_, err := lead.groups[1].Propose(ctx, []byte("c"))
		for errors.Is(err, ErrNotLeader) && ctx.Err() == nil { // hashicorp/raft answers a hand-over a moment before it ends it
			<-time.After(time.Millisecond)
			_, err = lead.groups[1].Propose(ctx, []byte("c"))
		}
		if err != nil {
			t.Errorf("got %v, want the leader to take entries", err)
		}
		if err := lead.groups[1].TransferLeadership(ctx, ""); err != nil {
			t.Errorf("to the one that answers: got %v", err)
		}
	})
}

// A leader that nobody can call does not learn that its transfer has succeeded, and asks again.
func TestALateTransferByAFormerLeaderDeposesNobody(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.openAll(1)
		c.propose(1, "a")
		former := c.leader(1).groups[1]
		if err := former.TransferLeadership(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		c.propose(1, "b")
		time.Sleep(time.Second)
		term := former.Term()
		for _, r := range former.Replicas() {
			if r.ID == former.transport.id() {
				continue
			}
			err := former.transport.TimeoutNow(raft.ServerID(r.ID), "", nil, new(raft.TimeoutNowResponse))
			if time.Sleep(time.Second); err == nil || former.Term() != term {
				t.Errorf("to %s: got %v and term %d, want a refusal and term %d", r.ID, err, former.Term(), term)
			}
		}
	})
}
