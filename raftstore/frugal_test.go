package raftstore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A follower that catches up gets one append at a time, and syncs each.
func TestAFrugalLeaderSendsFewEntriesAtOnceOnlyIfTheyAreLarge(t *testing.T) {
	for _, entryBytes := range []int{10, frugalAppendBytes / frugalAppendEntries} {
		t.Run(fmt.Sprint(entryBytes), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				c := newCluster(t, 3, func(o *Options) { o.Frugal, o.SegmentBytes = true, 16<<20 })
				c.openAll(1)
				c.propose(1, "warm")
				lead := c.leader(1)
				g := lead.groups[1]
				q := &raft.AppendEntriesRequest{RPCHeader: header(g.transport.id()), Term: g.Term(), PrevLogEntry: g.LastIndex(), PrevLogTerm: g.Term()}
				for i := range maxAppendEntries + 1 {
					c.propose(1, fmt.Sprint(i, strings.Repeat("x", entryBytes)))
				}
				for i := range uint64(frugalAppendEntries) {
					q.Entries = append(q.Entries, new(raft.Log))
					err := g.log.GetLog(q.PrevLogEntry+1+i, q.Entries[i])
					if err != nil {
						t.Fatal(err)
					}
				}
				follower := c.nodes[c.otherThan(lead)]
				follower.machines[1].wait(t, 2+maxAppendEntries)
				var response raft.AppendEntriesResponse
				err := g.transport.AppendEntries(raft.ServerID(follower.groups[1].transport.id()), "", q, &response)
				if err != nil || !response.Success {
					t.Fatalf("got %+v and %v, want success", response, err)
				}
				n, bytes := len(q.Entries), dataBytes(q.Entries) // the log may also have barriers
				if full := n == maxAppendEntries || bytes >= frugalAppendBytes; !full || dataBytes(q.Entries[:n-1]) >= frugalAppendBytes {
					t.Errorf("got %d entries with %d bytes, want an append that ends at %d entries or %d bytes", n, bytes, maxAppendEntries, frugalAppendBytes)
				}
			})
		})
	}
}

func TestAFrugalPipelineFillsItsAppendsWithSmallEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const sync, syncs = 100 * time.Millisecond, 10
		c := memoryCluster(t, func(o *Options) { o.Frugal, o.SegmentBytes = true, 1<<20 })
		c.openAll(1)
		c.propose(1, "warm")
		slow := c.otherThan(c.leader(1))
		defer c.delaySyncs(sync, slow)()
		for i := range syncs * sync / time.Millisecond {
			c.propose(1, fmt.Sprint(int(i)))
			time.Sleep(time.Millisecond)
		}
		const unfilled = syncs * pipelineWindow * frugalAppendEntries // if each sync took a whole window
		if got := c.nodes[slow].groups[1].Applied(); got <= unfilled {
			t.Errorf("the slow follower has applied %d entries, want more than %d", got, unfilled)
		}
	})
}
