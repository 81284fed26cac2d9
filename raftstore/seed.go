package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/wal"
)

const (
	keySeed       = "Seed"
	firstCampaign = 5 * time.Millisecond // between checks whether the other replicas of a seeded group are open
)

// Seeds creates the groups of a store that start from a snapshot.
type Seeds struct{ store *Store }

// Seeds returns the seeds of a store.
func (s *Store) Seeds() Seeds { return Seeds{s} }

// Put stores a new group whose history is a snapshot. All voters must be seeded with equivalent snapshots before any
// of them opens the group. It replaces the seed of a lower attempt or with lost records, and refuses any other stored
// group. The snapshot's Committed and Release are not called.
func (s Seeds) Put(id uint16, attempt uint64, voters []string, snap Snapshot) error {
	if err := s.store.reserve(id); err != nil {
		return err
	}
	defer s.store.kept.Done()
	defer func() {
		s.store.mu.Lock()
		defer s.store.mu.Unlock()
		delete(s.store.groups, id)
	}()
	if lost := s.store.wal.Lost(id) != nil; lost || s.store.wal.Group(id) != nil {
		if old := s.Attempt(id); !lost && (old == 0 || old >= attempt) {
			return fmt.Errorf("seed group %d for attempt %d: newer data exists", id, attempt)
		}
		if err := s.store.forget(id); err != nil {
			return err
		}
	}
	l := wal.NewGroupLog(id, s.store.wal)
	s.store.wal.Join(l)
	number := func(key string, n uint64) wal.KeyValue {
		return wal.KeyValue{Key: key, Value: binary.LittleEndian.AppendUint64(nil, n)}
	}
	if err := l.Wait(s.store.wal.PutAll(l, number(keySeed, attempt), number(keyCurrentTerm, 1))); err != nil {
		return err
	}
	return s.writeSeed(id, voters, snap)
}

func (s Seeds) writeSeed(id uint16, voters []string, snap Snapshot) error {
	if err := s.store.opts.FS.RemoveAll(s.store.groupPath(id)); err != nil {
		return err
	}
	snapshots, err := openSnapshots(s.store.opts.FS, s.store.opts.Dir, s.store.groupPath(id), func(uint64) {})
	if err == nil {
		err = snapshots.makeDir()
	}
	if err != nil {
		return err
	}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, 1, 1, firstConfiguration(voters), 1, nil)
	if err != nil {
		return err
	}
	if err := (&fsmSnapshot{seedSnapshot{snap}}).Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// seedSnapshot replaces no snapshot of the state machine that it comes from.
type seedSnapshot struct{ Snapshot }

func (seedSnapshot) Committed() {}

func firstConfiguration(voters []string) (c raft.Configuration) {
	for _, node := range slices.Sorted(slices.Values(voters)) {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(node), Address: raft.ServerAddress(node)})
	}
	return c
}

// Attempt returns the attempt that this node's replica of a group started from, 0 if it was not seeded.
func (s Seeds) Attempt(id uint16) uint64 {
	if l := s.store.wal.Group(id); l != nil {
		if v := l.Value(keySeed); len(v) == 8 {
			return binary.LittleEndian.Uint64(v)
		}
	}
	return 0
}

// ElectFirst has a seeded replica stand for the group's first election as soon as a quorum is open. Call it on one
// replica. It does not block.
func (g *Group) ElectFirst() {
	g.store.mux.spawn(func() {
		for range g.store.opts.HeartbeatTimeout / firstCampaign {
			if !g.transport.pause(firstCampaign) || g.Term() != 1 {
				return
			}
			if g.wouldWin(2) && g.Term() == 1 {
				g.transport.inject()
				return
			}
		}
	})
}

// yieldToFirst delays the campaign of a new seeded replica. Competing with [Group.ElectFirst] would cost further elections
// and a leadership transfer.
func yieldToFirst(g *Group) {
	if g.Term() == 1 && g.store.Seeds().Attempt(g.id) != 0 {
		g.transport.pause(g.store.opts.HeartbeatTimeout / 2)
	}
}
