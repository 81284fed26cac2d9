package raftstore

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft limits its appends and queues by the number of entries, so large entries can take gigabytes. With
// [Options.Frugal], these rules limit their bytes.
const (
	frugalAppendEntries = 4                      // of one append, and of one batch for the state machine
	frugalWindowShare   = 512 << 10              // bytes of an append for which it takes a further place in the pipeline's window
	frugalAppendBytes   = 3 << 20                // below which a full append gets further entries
	largeEntryBytes     = 8 << 10                // from which an entry is not read far ahead of the state machine,
	applyWait           = 200 * time.Millisecond // unless that takes longer than this
	sharedFrameBytes    = 64 << 10               // above which a frame's small entries get their own memory
	inboxWait           = appendTimeout / 2      // for which a full inbox delays a leader's connection
)

// appendEntries returns the number of entries in a full append.
func (o *Options) appendEntries() int {
	if o.Frugal {
		return frugalAppendEntries
	}
	return maxAppendEntries
}

// topUp adds further entries to a full append while it is small, since a follower gets only so many appends per sync or
// round trip. hashicorp/raft continues after the entries that q has on return.
func (g *Group) topUp(q *raft.AppendEntriesRequest) {
	if !g.store.opts.Frugal || len(q.Entries) < frugalAppendEntries {
		return
	}
	entries, last := slices.Clone(q.Entries), min(g.LastIndex(), q.PrevLogEntry+maxAppendEntries)
	for index := q.PrevLogEntry + uint64(len(entries)) + 1; index <= last && dataBytes(entries) < frugalAppendBytes; index++ {
		e := new(raft.Log)
		err := g.log.GetLog(index, e)
		if err != nil {
			return
		}
		entries = append(entries, e)
	}
	if g.Term() == q.Term { // a later leader may have replaced the entries
		q.Entries = entries
	}
}

// windowPlaces returns how many places an append takes in a pipeline's window.
func (o *Options) windowPlaces(q *raft.AppendEntriesRequest) int {
	if !o.Frugal {
		return 1
	}
	return min(pipelineWindow, 1+dataBytes(q.Entries)/frugalWindowShare)
}

func dataBytes(entries []*raft.Log) (n int) {
	for _, e := range entries {
		n += len(e.Data)
	}
	return n
}

// pacedLogStore is the raft.LogStore of a group.
type pacedLogStore struct {
	logStore
	group *Group
}

// GetLog is [raftLog.GetLog], at the pace of [Group.paceRead].
func (s pacedLogStore) GetLog(index uint64, out *raft.Log) error {
	err := s.logStore.GetLog(index, out)
	if err == nil {
		s.group.paceRead(out)
	}
	return err
}

// paceRead delays the read of a large committed entry until the state machine is near it. hashicorp/raft would otherwise
// queue 128 batches, which in a replay is the whole log.
func (g *Group) paceRead(e *raft.Log) {
	if !g.store.opts.Frugal || len(e.Data) < largeEntryBytes || !g.started.Load() || e.Index > g.raft.CommitIndex() {
		return
	}
	for began := time.Now(); e.Index > g.machine.applied.Load()+2*frugalAppendEntries && time.Since(began) < applyWait; {
		time.Sleep(time.Millisecond)
	}
}

// awaitInbox delays the reader of a connection while the node has more than [Options.InboxBytes] queued. Each leader that is
// not frugal sends a whole window of full appends, which is 128 MiB. Its appends for other groups wait too.
func (p *groupTransport) awaitInbox() {
	limit := p.replica.store.opts.InboxBytes
	for began := time.Now(); limit > 0 && p.replica.backlog() > limit && time.Since(began) < inboxWait; {
		if p.ctx.Err() != nil {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// backlog returns the bytes that wait for the disk, and for the node's followers if this one is among them. Proposals
// that the log does not have yet do not count, since they may wait for the peer that the backlog delays.
func (g *Group) backlog() int64 {
	s := g.store
	queued, _ := s.wal.Size()
	if g.admitted.Load() == 0 {
		return queued
	}
	s.mu.Lock()
	groups := s.openGroups()
	s.mu.Unlock()
	for _, other := range groups {
		if !other.IsLeader() {
			queued += other.admitted.Load()
		}
	}
	return queued
}

// detachSmall copies the small entries of a large frame. The state machine may keep one for long, and with it the frame.
func detachSmall(entries []*raft.Log) {
	total := dataBytes(entries)
	for _, e := range entries {
		if total > sharedFrameBytes && len(e.Data) < total/(2*len(entries)) {
			e.Data = slices.Clone(e.Data)
		}
	}
}
