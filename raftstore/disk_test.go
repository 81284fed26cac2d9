package raftstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"
)

// setSpace says how much is free on a disk of 1000 MiB, of which a tenth is the least.
func setSpace(c *cluster, id string, freeMiB int64) {
	c.disk(id).SetSpace(freeMiB<<20, 1000<<20)
}

func TestALeaderWithoutRoomTakesNoCommandsUntilThereIsSome(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		for _, step := range []struct {
			free              int64
			writable, propose bool
		}{{500, true, true}, {99, false, true}, {105, false, true}, {24, false, false}, {111, true, true}} {
			setSpace(c, lead.id, step.free)
			lead.store.disk.Measure(time.Now())
			if err := lead.store.Writable(); errors.Is(err, ErrDiskFull) == step.writable {
				t.Errorf("%d MiB free: Writable() = %v", step.free, err)
			}
			if _, err := lead.groups[1].Propose(t.Context(), []byte("x")); errors.Is(err, ErrDiskFull) == step.propose {
				t.Errorf("%d MiB free: Propose: %v", step.free, err)
			}
		}
	})
}

func TestAFollowerWithoutRoomVotesButStoresNoCommands(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		var full *testNode
		for _, n := range c.nodes {
			if n != lead {
				full = n
			}
		}
		n := 1
		full.machines[1].wait(t, n)
		setSpace(c, full.id, 1)
		full.store.disk.Measure(time.Now())
		for i := range 5 {
			c.propose(1, fmt.Sprint("full ", i)) // on the other two
			n++
		}
		if got := len(full.machines[1].all()); got != 1 {
			t.Errorf("the full node took %d commands, want none after the first", got-1)
		}
		if _, voter := full.groups[1].rank(""); !voter {
			t.Error("the full node lost its vote")
		}
		setSpace(c, full.id, 500)
		c.propose(1, "room")
		full.machines[1].wait(t, n+1)
	})
}

// The leader needs its only follower for each commit, and has no other reason to send an append within an hour.
func TestARefusedEntryIsCommittedOnceTheFollowerHasRoom(t *testing.T) {
	for _, fullFor := range []time.Duration{10 * time.Millisecond, 300 * time.Millisecond, time.Second} {
		t.Run(fullFor.String(), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := memoryCluster(t)
				for _, n := range c.nodes {
					n.store.opts.CommitTimeout = time.Hour
				}
				c.openAll(1)
				c.propose(1, "a")
				lead := c.leader(1)
				c.stop(c.otherThan(lead))
				c.propose(1, "b")
				time.Sleep(time.Second)
				setFollowersSpace(c, lead, 1)
				var freed sync.WaitGroup
				defer freed.Wait()
				freed.Go(func() {
					time.Sleep(fullFor)
					setFollowersSpace(c, lead, 500)
				})
				ctx, cancel := context.WithTimeout(t.Context(), 2*fullFor+time.Second) // retries back off exponentially
				defer cancel()
				if _, err := lead.groups[1].Propose(ctx, []byte("c")); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestTheLogStopsGrowingWhileAQuorumHasNoRoom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.propose(1, "a")
		lead := c.leader(1)
		setFollowersSpace(c, lead, 1)
		committed := make(chan error, 1)
		go func() {
			_, err := lead.groups[1].Propose(t.Context(), []byte("b"))
			committed <- err
		}()
		time.Sleep(5 * time.Minute)
		before := lead.groups[1].LastIndex()
		time.Sleep(time.Minute)
		if after := lead.groups[1].LastIndex(); after != before {
			t.Errorf("the log grew from %d to %d entries", before, after)
		}
		setFollowersSpace(c, lead, 500)
		select {
		case err := <-committed:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(15 * time.Second): // the longest backoff and commit timeout of hashicorp/raft
			t.Error("the entry was not committed after the followers had room")
		}
	})
}

func setFollowersSpace(c *cluster, lead *testNode, freeMiB int64) {
	for id, n := range c.nodes {
		if n != lead && n.store != nil {
			setSpace(c, id, freeMiB)
			n.store.disk.Measure(time.Now())
		}
	}
}
