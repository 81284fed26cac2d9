package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/wal"
)

// Keys under which hashicorp/raft stores values.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// raftLog adapts a group's log to hashicorp/raft. It is a raft.LogStore and a raft.MonotonicLogStore.
type raftLog struct{ *wal.GroupLog }

// IsMonotonic makes hashicorp/raft drop the whole log after it installed a snapshot (hashicorp/raft#697).
func (l raftLog) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first entry, 0 if there is none.
func (l raftLog) FirstIndex() (uint64, error) { return l.First(), nil }

// LastIndex returns the index of the last entry, 0 if there is none.
func (l raftLog) LastIndex() (uint64, error) { return l.Last(), nil }

// StoreLog appends one entry.
func (l raftLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries. If all are commands, it does not wait for the disk: answers, commits and Apply do that
// (DESIGN.md).
func (l raftLog) StoreLogs(logs []*raft.Log) error {
	return l.store(logs, func(t raft.LogType) bool { return t != raft.LogCommand })
}

// store appends entries, and waits for the disk if one is of a type that needs it.
func (l raftLog) store(logs []*raft.Log, needsSync func(raft.LogType) bool) error {
	wait := false
	entries := make([]wal.Entry, len(logs))
	for i, e := range logs {
		wait = wait || needsSync(e.Type)
		entries[i] = wal.Entry{Index: e.Index, Term: e.Term, Type: uint8(e.Type), Data: e.Data, Extensions: e.Extensions}
	}
	lsn := l.Append(entries)
	if wait || l.Crowded() {
		return l.Wait(lsn)
	}
	return nil
}

// GetLog reads an entry. If it is damaged, the replica is quarantined, and this goroutine of hashicorp/raft ends here:
// after an error, hashicorp/raft would panic, or go on without the entry. The deferred calls of the goroutine still
// run, and the shutdown of hashicorp/raft waits only for those.
func (l raftLog) GetLog(index uint64, out *raft.Log) error {
	var e wal.Entry
	err := l.GroupLog.Get(index, &e)
	switch {
	case err == nil:
		*out = raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogType(e.Type), Data: e.Data, Extensions: e.Extensions}
		return nil
	case err == wal.ErrNoEntry:
		return raft.ErrLogNotFound
	case errors.Is(err, fs.ErrClosed):
		return err
	}
	if l.Report(err) {
		runtime.Goexit()
	}
	return err // the group is being opened, so there is no replica to stop
}

// logStore is the raft.LogStore of a running replica.
type logStore struct {
	raftLog
	follows func() bool
}

// StoreLogs is [raftLog.StoreLogs], except that a follower waits only for configurations. Its acknowledgements wait for the
// disk anyway, and each barrier would keep it from taking entries and commit notices for up to two syncs.
func (s logStore) StoreLogs(logs []*raft.Log) error {
	if !s.follows() {
		return s.raftLog.StoreLogs(logs)
	}
	return s.store(logs, func(t raft.LogType) bool { return t == raft.LogConfiguration })
}

// stableStore is a group's raft.StableStore. Only the main goroutine of hashicorp/raft writes to it.
type stableStore struct {
	raftLog
	wal      *wal.Log
	voteTerm []wal.KeyValue // the term of a vote whose candidate has not been set yet
	waiting  *atomic.Bool   // true while it waits for the disk
}

// Set stores a value and waits for the disk.
//
// It never returns an error, since hashicorp/raft would panic. If the disk has failed, it blocks until the transport is
// closed. So no vote leaves this node that is not on disk.
func (s *stableStore) Set(key, val []byte) error {
	pairs := []wal.KeyValue{{Key: string(key), Value: val}}
	switch string(key) {
	case keyLastVoteTerm:
		// hashicorp/raft sets the candidate next. The new term alone would count as a vote for the previous candidate,
		// which is granted again without comparing logs (hashicorp/raft#661).
		s.voteTerm = pairs
		return nil
	case keyLastVoteCand:
		pairs, s.voteTerm = append(s.voteTerm, pairs...), nil
	}
	s.waiting.Store(true)
	defer s.waiting.Store(false)
	_ = s.Wait(s.wal.PutAll(s.GroupLog, pairs...))
	return nil
}

// SetUint64 stores a number as Set does.
func (s *stableStore) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.LittleEndian.AppendUint64(nil, val))
}

// Get returns a value, empty if the key was never set.
func (l raftLog) Get(key []byte) ([]byte, error) { return l.Value(string(key)), nil }

// GetUint64 returns a number, 0 if the key was never set.
func (l raftLog) GetUint64(key []byte) (uint64, error) {
	val := l.Value(string(key))
	if val == nil {
		return 0, nil
	}
	if len(val) != 8 {
		return 0, fmt.Errorf("value of %q has %d bytes, want 8", key, len(val))
	}
	return binary.LittleEndian.Uint64(val), nil
}
