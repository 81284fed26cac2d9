package raftstore

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Progress is how far a follower has come, as far as its leader knows.
type Progress struct {
	Acked uint64    // the follower has synced all entries up to this index
	At    time.Time // time of its last answer; zero if it has not answered in this term
	Since time.Time // when this leader began to send to it

	SnapshotBytes int64 // size of the last snapshot that it was offered, with the attachments; 0 once it has installed it
}

// replication holds what a leader knows of its followers from the appends and answers of its group: their progress, and
// the commit index that each was told.
type replication struct {
	mu        sync.Mutex           // guards what follows
	term      uint64               // in which this replica sent appends
	applied   uint64               // index of the newest entry of this term that was applied here
	followers map[string]*follower // by replica id
	replaced  map[string]string    // by the id of a replica that its node no longer has: the id of the new one
}

type follower struct {
	Progress
	rounds uint64 // appends that it has answered; heartbeats do not count, since another goroutine sends them
	told   uint64 // highest commit index that it was told and can use
	lost   bool   // a request failed: the follower may have restarted, and may not know what is committed
}

// followerIn returns the follower. It returns nil if the append is of an older term. l.mu is held.
func (l *replication) followerIn(term uint64, id string) *follower {
	if term < l.term {
		return nil
	}
	if term > l.term {
		l.term, l.applied, l.followers = term, 0, map[string]*follower{}
	}
	f := l.followers[id]
	if f == nil {
		f = &follower{Progress: Progress{Since: time.Now()}}
		l.followers[id] = f
	}
	return f
}

// sent notes the commit index of an append that is being sent.
func (p *groupTransport) sent(id string, q *raft.AppendEntriesRequest) {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	if f := p.lead.followerIn(q.Term, id); f != nil {
		f.told = max(f.told, min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries))))
	}
}

// answered notes a follower's answer.
func (p *groupTransport) answered(id string, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) {
	p.lead.mu.Lock()
	f := p.lead.followerIn(q.Term, id)
	if f == nil || a.Term > q.Term {
		p.lead.mu.Unlock()
		return
	}
	f.At = time.Now()
	if q.PrevLogEntry > 0 || len(q.Entries) > 0 {
		f.rounds++
	}
	if n := len(q.Entries); n > 0 && a.Success {
		f.Acked = max(f.Acked, q.Entries[n-1].Index)
	}
	due, back := p.lead.needsNotice(f), f.lost
	p.lead.mu.Unlock()
	if back {
		p.followerIsBack(f, q.Term)
		p.replica.resume(id)
	} else if due {
		p.mux.notices.mark(p)
	}
}

// offered notes the size of a snapshot that is being sent.
func (p *groupTransport) offered(id string, q *raft.InstallSnapshotRequest, attached []Attachment) {
	bytes := q.Size
	for _, a := range attached {
		bytes += a.Size
	}
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	f := p.lead.followerIn(q.Term, id)
	if f != nil {
		f.SnapshotBytes = bytes
	}
}

// installed notes that a follower has stored and restored a snapshot. In an idle group, no entry may follow it.
func (p *groupTransport) installed(id string, q *raft.InstallSnapshotRequest) {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	f := p.lead.followerIn(q.Term, id)
	if f != nil {
		f.Acked = max(f.Acked, q.LastLogIndex)
		f.told = max(f.told, q.LastLogIndex)
		f.SnapshotBytes = 0
	}
}

// followerIsBack tells a follower that is back what is committed, even if it gets no entries now.
func (p *groupTransport) followerIsBack(f *follower, term uint64) {
	p.lead.mu.Lock()
	f.lost = false
	p.lead.mu.Unlock()
	p.announce(term)
}

// announce tells the followers what is committed, if the last committed entry is of this term.
func (p *groupTransport) announce(term uint64) {
	committed := p.log.Durable(p.replica.raft.CommitIndex())
	ofTerm := p.log.TermOf(committed) == term
	p.lead.mu.Lock()
	if ofTerm && p.lead.term == term {
		p.lead.applied = max(p.lead.applied, committed)
	}
	p.lead.mu.Unlock()
	p.mux.notices.mark(p)
}

// markLost notes that the connection to some followers broke, or that an append or a heartbeat failed.
func (p *groupTransport) markLost(of func(id string) bool) {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	for id, f := range p.lead.followers {
		if of(id) {
			f.told, f.lost = 0, true
		}
	}
}

// needsNotice reports whether the follower has the newest applied entry, but was not told that it is committed.
func (l *replication) needsNotice(f *follower) bool {
	return f.Acked >= l.applied && f.told < l.applied
}

// applied notes that the state machine has applied an entry. Followers are told only if this replica is the leader that
// appended the entry.
func (p *groupTransport) applied(index, term uint64) {
	p.lead.mu.Lock()
	due := false
	if term == p.lead.term {
		p.lead.applied = max(p.lead.applied, index)
		for _, f := range p.lead.followers {
			due = due || p.lead.needsNotice(f)
		}
	}
	p.lead.mu.Unlock()
	if due {
		p.mux.notices.mark(p)
	}
}

// dueNotice returns the notice that is due and the followers that get it. They then count as told.
func (p *groupTransport) dueNotice() (q raft.AppendEntriesRequest, ids []string) {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	for id, f := range p.lead.followers {
		if p.lead.needsNotice(f) {
			f.told = p.lead.applied
			ids = append(ids, id)
		}
	}
	return raft.AppendEntriesRequest{
		Term: p.lead.term, PrevLogEntry: p.lead.applied, PrevLogTerm: p.lead.term, LeaderCommitIndex: p.lead.applied,
	}, ids
}

// noteReplaced remembers the new replica if err says that a node has replaced its replica. It returns err.
func (p *groupTransport) noteReplaced(id string, err error) error {
	gone, ok := errors.AsType[*replacedError](err)
	if !ok {
		return err
	}
	p.lead.mu.Lock()
	_, known := p.lead.replaced[id]
	if p.lead.replaced == nil || len(p.lead.replaced) > maxNodesKnown {
		p.lead.replaced = map[string]string{}
	}
	p.lead.replaced[id] = replicaID(gone.node, gone.incarnation)
	p.lead.mu.Unlock()
	if !known {
		p.replica.changed()
	}
	return err
}

// replacedBy returns the id of the replica that has replaced another one, if that is known.
func (p *groupTransport) replacedBy(id string) (string, bool) {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	now, ok := p.lead.replaced[id]
	return now, ok
}

// progress returns a copy of the followers' progress in a term, by replica id.
func (p *groupTransport) progress(term uint64) map[string]Progress {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	all := map[string]Progress{}
	if p.lead.term == term {
		for id, f := range p.lead.followers {
			all[id] = f.Progress
		}
	}
	return all
}

// rounds returns how many appends a follower has answered in a term.
func (p *groupTransport) rounds(term uint64, id string) uint64 {
	p.lead.mu.Lock()
	defer p.lead.mu.Unlock()
	if f := p.lead.followers[id]; p.lead.term == term && f != nil {
		return f.rounds
	}
	return 0
}

// notices tells followers within a millisecond that entries are committed, if no append told them. hashicorp/raft sends
// the commit index only with the next append or after CommitTimeout. A short CommitTimeout would cost an idle node more
// than anything else.
//
// A notice is an empty append whose previous entry is the committed one. A leader may send that at any time.
type notices struct {
	mux  *mux
	wake chan struct{} // capacity 1

	mu  sync.Mutex // guards due
	due map[*groupTransport]struct{}
}

func newNotices(m *mux) *notices {
	return &notices{mux: m, wake: make(chan struct{}, 1), due: map[*groupTransport]struct{}{}}
}

func (n *notices) mark(p *groupTransport) {
	n.mu.Lock()
	n.due[p] = struct{}{}
	n.mu.Unlock()
	signal(n.wake)
}

func (n *notices) run() {
	linger := time.NewTimer(noticeLinger)
	defer linger.Stop()
	for {
		select {
		case <-n.wake:
		case <-n.mux.ctx.Done():
			return
		}
		linger.Reset(noticeLinger)
		select {
		case <-linger.C:
		case <-n.mux.ctx.Done():
			return
		}
		n.mu.Lock()
		due := maps.Clone(n.due)
		clear(n.due)
		n.mu.Unlock()
		for p := range due {
			n.send(p)
		}
	}
}

func (n *notices) send(p *groupTransport) {
	q, ids := p.dueNotice()
	for _, id := range ids {
		node, to := p.to(id)
		s := n.mux.link(node, purposeData).connected()
		if s == nil {
			s = n.mux.link(node, purposeControl).connected()
		}
		if s != nil {
			_ = s.add(func(dst []byte) []byte { return appendAppend(dst, to, 0, &q) })
		}
	}
}
