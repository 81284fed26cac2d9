package raftstore

import (
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/disk"
)

// A node stops if it cannot store an entry that it has accepted. So accepted commands count against the free space
// until they are applied.

// SpaceFreer is a [StateMachine] with small commands that free disk space. A full disk still accepts these.
type SpaceFreer interface {
	// FreesSpace reports whether a command is one of them. Any goroutine may call it.
	FreesSpace(command []byte) bool
}

// admit returns an error if the disk is too full for a command. Otherwise it adds the command's size to g.admitted, and
// the caller subtracts it once the log has the command, or never will.
func (g *Group) admit(command []byte) error {
	size := int64(len(command))
	g.admitted.Add(size) // first, so that concurrent commands count each other
	err := g.store.checkRoom(writesPerCommand*size, writesPerCommand*size)
	if err == nil || g.store.mayFree(g.machine.sm, command) {
		return nil
	}
	g.admitted.Add(-size)
	return err
}

// mayFree reports whether a command frees space, and the disk still has room for one.
func (s *Store) mayFree(sm StateMachine, command []byte) bool {
	if f, ok := sm.(SpaceFreer); !ok || !f.FreesSpace(command) {
		return false
	}
	free, _ := s.disk.Free()
	return free >= lastFreeBytes
}

// admitAppend admits the commands of an append. Other entries are few and small.
//
// If it refuses a command before the disk is full, it queues the append up to that command, without an answer. The
// leader only repeats the same append, so the replica would otherwise never take one that is larger than its room, nor
// learn that it may apply the entries that count against that room.
func (p *groupTransport) admitAppend(in *inbound, q *raft.AppendEntriesRequest) error {
	g := p.replica
	for i, e := range q.Entries {
		if e.Type != raft.LogCommand || g.hasEntry(e) && g.store.disk.Refusal(disk.Full) == nil {
			continue
		}
		err := g.admit(e.Data)
		if err == nil {
			in.admitted += int64(len(e.Data))
			continue
		}
		if g.store.disk.Refusal(disk.Full) != nil {
			g.admitted.Add(-in.admitted)
			return err
		}
		q.Entries, q.LeaderCommitIndex = q.Entries[:i], min(q.LeaderCommitIndex, e.Index-1)
		in.frame.request = 0
		_ = p.queue(*in)
		return err
	}
	return nil
}

func (g *Group) hasEntry(e *raft.Log) bool {
	return e.Index <= g.Applied() || g.log.TermOf(e.Index) == e.Term
}

// checkRoom returns an error if the disk is too full for a write, or will be once it has the accepted commands. counted
// is the write's own part of those. It is left out, so that only a full disk refuses a write for long.
func (s *Store) checkRoom(bytes, counted int64) error {
	if err := s.disk.Refusal(disk.Full); err != nil {
		return err
	}
	offered := s.offered.Add(bytes)
	if offered <= s.measureAfter.Load() {
		return nil
	}
	spare := s.measureSpare() + counted
	spentAt := offered + spare - bytes // writes that came during the measurement count against its result
	s.measureAfter.Store(min(spentAt, s.offered.Load()+maxUnmeasuredBytes))
	if spare < 0 {
		return fmt.Errorf("%w: accepted events need the space that is left under %s", ErrDiskFull, s.opts.Dir)
	}
	return nil
}

// measureSpare returns the bytes that the disk can take beyond the accepted commands before it is full.
func (s *Store) measureSpare() int64 {
	admitted, unapplied := s.accepted()
	queued, _ := s.wal.Size()
	capacity := s.wal.Capacity()
	s.disk.Measure(time.Now()) // last, so that a command that moves on counts twice rather than not at all
	return s.limitToLog(s.disk.Spare()-queued-unapplied, capacity) - writesPerCommand*admitted
}

// limitToLog reduces the spare bytes where the disk's margin does not cover a segment of the log. Commands must then
// either leave room for one, or fit into the capacity of the log's files.
func (s *Store) limitToLog(spare, capacity int64) int64 {
	return min(spare, max(spare-s.disk.Shortfall(), capacity-s.opts.SegmentBytes/logCushionPart))
}

// accepted returns the bytes of the commands on their way to the log, and those that applying the log's entries will take.
func (s *Store) accepted() (admitted, unapplied int64) {
	s.mu.Lock()
	groups := s.openGroups()
	s.mu.Unlock()
	for _, g := range groups {
		admitted += g.admitted.Load()
		unapplied += g.bytesToApply()
	}
	return admitted, unapplied
}

// bytesToApply returns the disk space that applying all accepted commands will take.
func (s *Store) bytesToApply() int64 {
	admitted, unapplied := s.accepted()
	return admitted + unapplied
}

// ReleaseReserve removes the reserve file, for a state machine that has no room to apply an entry. The log grows by whole
// segments, so on a small disk it can take the space of accepted commands.
func (s *Store) ReleaseReserve() { s.disk.RemoveReserve(syscall.ENOSPC) }

// Writable returns an error if the disk is too full for new commands. Groups can still be read, led, and change their
// members.
func (s *Store) Writable() error { return s.disk.Refusal(disk.Low) }

// Full reports whether the disk is so full that followers on this node take no commands, and fall behind.
func (s *Store) Full() bool {
	_, unapplied := s.accepted()
	return s.disk.Refusal(disk.Full) != nil || s.limitToLog(s.disk.Spare()-unapplied, s.wal.Capacity()) < 0
}
