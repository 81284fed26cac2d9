package raftstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

// A group that has lost the quorum of its voters for good can do nothing. This file makes one surviving replica its
// only voter. An operator has to start that while no node runs, since Raft can not tell such a loss from a broken
// network.

var (
	// errOffline is the error of all connections of a store without a network.
	errOffline    = errors.New("the store was opened without a network")
	errSurveyOnly = errors.New("the store was opened read-only")
)

// OpenForSurvey opens the store of a stopped node for [Store.Survey]. It leaves damage as it is: the survey of a group
// that may be damaged returns ErrDamaged. Options.Rebuild is not used.
func OpenForSurvey(o Options) (*Store, error) {
	o.surveyOnly = true
	return OpenOffline(o)
}

// OpenOffline opens the store of a stopped node for [Store.Survey] and [Store.Recover]. Options.Listener and
// Options.Dial are not used.
func OpenOffline(o Options) (*Store, error) {
	o.Listener = &offline{closed: make(chan struct{})}
	o.Dial = func(context.Context, string) (net.Conn, error) { return nil, errOffline }
	return Open(o)
}

// offline is a listener without connections.
type offline struct{ closed chan struct{} }

func (l *offline) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *offline) Close() error {
	close(l.closed) // the store calls Close once
	return nil
}

func (*offline) Addr() net.Addr { return &net.TCPAddr{} }

// Survey describes a node's replica of a group.
type Survey struct {
	Index    uint64 // of the newest entry, committed or not
	Term     uint64 // of that entry
	Replicas []Replica
}

// After reports whether a replica is more up to date than another one, by the rule for votes in Raft.
func (s Survey) After(other Survey) bool {
	return s.Term > other.Term || s.Term == other.Term && s.Index > other.Index
}

// Replayer gets the state of a group from a survey. It has two of the methods of [StateMachine].
type Replayer interface {
	Apply(entries []Entry) []any
	Restore(state io.Reader, dir string) error
}

// attachmentChecker is a [Replayer] that can tell whether the attachments of the restored state are damaged.
type attachmentChecker interface{ CheckAttachments() error }

// Survey replays a group that is not open, its newest snapshot first. Restore gets no attachments: its dir is "". If
// the store has nothing of the group, the Survey is zero.
func (s *Store) Survey(id uint16, into Replayer) (Survey, error) {
	l, m, err := s.loadClosed(id)
	if l.GroupLog == nil || err != nil {
		return Survey{}, err
	}
	if m.Index > 0 {
		if err := s.restoreInto(id, m, into); err != nil {
			return Survey{}, err
		}
	}
	servers := m.configuration()
	for index := m.Index + 1; index <= l.Last(); index++ {
		var e raft.Log
		if err := l.GetLog(index, &e); err != nil {
			return Survey{}, fmt.Errorf("group %d: %w", id, err)
		}
		switch e.Type {
		case raft.LogConfiguration:
			servers = raft.DecodeConfiguration(e.Data)
		case raft.LogCommand:
			into.Apply([]Entry{{e.Index, e.Data}})
		}
	}
	survey := Survey{Index: m.Index, Term: m.Term, Replicas: replicasOf(servers)}
	if last := l.Last(); last > m.Index {
		survey.Index, survey.Term = last, l.TermOf(last)
	}
	return survey, nil
}

func (s *Store) restoreInto(id uint16, m *manifest, into Replayer) error {
	f, err := s.opts.FS.OpenFile(filepath.Join(s.groupPath(id), m.ID+stateSuffix), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	err = into.Restore(f, "")
	checker, checks := into.(attachmentChecker)
	if err != nil || !checks {
		return err
	}
	arriving, err := disk.Exists(s.opts.FS, s.groupPath(id), m.ID+receivedSuffix)
	if err != nil || arriving { // the next start moves them into place
		return err
	}
	return checker.CheckAttachments()
}

// Recover makes this node's replica the only voter of a group that is not open. The replica keeps all its entries,
// committed or not, and command is added after them. If the store has nothing of the group, a new group begins with
// command. The other replicas must never join again: their logs may have other entries with the same indexes.
func (s *Store) Recover(id uint16, command []byte) error {
	if s.opts.surveyOnly {
		return errSurveyOnly
	}
	l, m, err := s.loadClosed(id)
	if err != nil {
		return err
	}
	if l.GroupLog == nil {
		l, m = raftLog{wal.NewGroupLog(id, s.wal)}, &manifest{}
		s.wal.Join(l.GroupLog)
		_ = l.Put(keyIncarnation, binary.LittleEndian.AppendUint64(nil, uint64(newIncarnation())))
	}
	number, err := l.GetUint64([]byte(keyIncarnation))
	if err != nil {
		return err
	}
	term, err := l.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		return err
	}
	last := max(l.Last(), m.Index)
	term = max(term, m.Term, l.TermOf(last)) + 1
	self := replicaID(s.opts.NodeID, uint32(number))
	config := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(self), Address: raft.ServerAddress(self)}}}
	if err := l.Wait(l.Put(keyCurrentTerm, binary.LittleEndian.AppendUint64(nil, term))); err != nil {
		return err
	}
	if err := l.StoreLogs([]*raft.Log{
		{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(config)},
		{Index: last + 2, Term: term, Type: raft.LogCommand, Data: command},
	}); err != nil {
		return err
	}
	return s.wal.Wait(l.NewestFrame())
}

// SetAside removes a group that is not open from the store. Its snapshot is kept in the quarantine.
func (s *Store) SetAside(id uint16) error {
	if s.opts.surveyOnly {
		return errSurveyOnly
	}
	if err := s.setAside(id); err != nil {
		return err
	}
	return s.wal.Drop(id)
}

// loadClosed returns the log of a group that is not open, and its newest snapshot. Both are nil if the store has nothing of
// the group.
func (s *Store) loadClosed(id uint16) (raftLog, *manifest, error) {
	s.mu.Lock()
	_, open := s.groups[id]
	s.mu.Unlock()
	if open {
		return raftLog{}, nil, fmt.Errorf("group %d: %w", id, ErrGroupOpen)
	}
	// With OpenForSurvey, damage is still there, and so are groups that a crash kept from being dropped.
	if why := s.wal.Lost(id); why != nil {
		return raftLog{}, nil, fmt.Errorf("group %d: %w", id, why)
	}
	dropped, err := disk.Exists(s.opts.FS, s.dir, droppedPrefix+groupDir(id))
	if err != nil {
		return raftLog{}, nil, err
	}
	l := raftLog{s.wal.Group(id)}
	if l.GroupLog == nil || dropped {
		return raftLog{}, nil, nil
	}
	kept, err := openSnapshots(s.opts.FS, s.opts.Dir, s.groupPath(id), func(uint64) {})
	if err != nil {
		return raftLog{}, nil, err
	}
	g := &Group{id: id, store: s, log: l, snapshots: kept}
	if err := g.checkComplete(true); err != nil {
		return raftLog{}, nil, err
	}
	if m := kept.newest(); m != nil {
		return l, m, nil
	}
	return l, &manifest{}, nil
}
