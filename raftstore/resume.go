package raftstore

import (
	"context"

	"github.com/hashicorp/raft"
)

// resume appends barriers until the follower gets entries again. If the follower has refused an entry, as it does while
// it starts or its disk is full, hashicorp/raft notices that with the next entry, and sends the missing ones with the
// one after that. Without new entries, it would wait for CommitTimeout both times.
func (g *Group) resume(follower string) {
	g.store.mux.spawn(func() {
		for range resumeEntries {
			if g.transport.progress(g.Term())[follower].Acked >= g.log.Last() || !g.IsLeader() || g.endsInStuckBarriers() {
				return
			}
			ctx, cancel := context.WithTimeout(g.transport.ctx, resumeWait) // the commit may need this follower
			_ = g.await(ctx, g.raft.Barrier(g.store.opts.HeartbeatTimeout))
			cancel()
			if !g.transport.pause(resumePause) {
				return
			}
		}
	})
}

// endsInStuckBarriers reports whether the log ends in maxStuckBarriers uncommitted barriers. A quorum can refuse entries
// for days, and nothing uncommitted can be compacted.
func (g *Group) endsInStuckBarriers() bool {
	last := g.log.Last()
	if last < g.raft.CommitIndex()+maxStuckBarriers {
		return false
	}
	for back := range uint64(maxStuckBarriers) {
		var e raft.Log
		if g.log.GetLog(last-back, &e) != nil || e.Type != raft.LogBarrier {
			return false
		}
	}
	return true
}
