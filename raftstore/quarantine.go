package raftstore

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

const (
	quarantineDir   = "quarantine"
	quarantineStamp = "20060102T150405.000000000Z"
)

// acceptDamage decides whether a damaged log may be opened. If any group may have lost records, all of them must be
// replaceable first: the log could not be written to without making the loss permanent.
func (s *Store) acceptDamage(d *wal.Damage) error {
	if d.Err == nil || s.opts.surveyOnly {
		return nil
	}
	if !d.Any {
		return s.mayRebuild(d.Err)
	}
	ids, err := s.groupDirs("")
	if err != nil {
		return err
	}
	ids = slices.AppendSeq(ids, maps.Keys(d.Groups))
	slices.Sort(ids)
	return s.mayRebuild(d.Err, slices.Compact(ids)...)
}

// rebuildLost rebuilds the replaceable groups that lost records in the log, and leaves the others to [Store.OpenGroup]. If
// a crash interrupts it, the next start finds the same damage and does it again.
func (s *Store) rebuildLost() error {
	d := s.wal.Damage()
	if d == nil {
		return nil
	}
	s.lostAny = d.Any
	if len(d.Groups) == 0 {
		if d.Err != nil {
			s.opts.Log.Error("part of the log is lost: its replicas start empty, and get their data from their leaders; check this disk", "err", d.Err)
		}
		s.keepCopies(d.Files)
		return s.wal.ResolveDamage()
	}
	for _, id := range slices.Sorted(maps.Keys(d.Groups)) {
		if !s.opts.Replaceable(id) {
			continue
		}
		if err := s.discard(id, d.Groups[id]); err != nil {
			return err
		}
	}
	return nil
}

// KeepsDamagedLog reports whether a damaged part of the log waits for a rebuild. The log cannot shrink until then.
func (s *Store) KeepsDamagedLog() bool { return s.wal.Damage() != nil }

// mayRebuild is the one decision about destroying damaged replicas.
func (s *Store) mayRebuild(damage error, ids ...uint16) error {
	if s.opts.Rebuild == nil {
		return fmt.Errorf("%w: this node must not vote with it", damage)
	}
	err := s.opts.Rebuild(damage)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(ids, s.opts.Replaceable)
	if len(kept) > 0 {
		return &KeptError{Groups: kept, Damage: damage}
	}
	return nil
}

// openOrRebuild opens a group. If its stored data is damaged, the replica is rebuilt.
func (s *Store) openOrRebuild(id uint16, sm StateMachine, bootstrap []string) (*Group, error) {
	if s.lostAny || s.Rebuilt(id) != nil {
		bootstrap = nil // the group exists on other nodes
	}
	g, err := openGroup(s, id, sm, bootstrap)
	if !errors.Is(err, ErrDamaged) {
		return g, err
	}
	if refused := s.mayRebuild(err, id); refused != nil {
		if l := s.wal.Group(id); l != nil {
			l.Report(err) // so that the log waits for no snapshot
		}
		return nil, refused
	}
	if err := s.discard(id, err); err != nil {
		return nil, err
	}
	return openGroup(s, id, sm, nil)
}

// discard removes the damaged data of a group from the store. The files stay in the quarantine for the operator.
func (s *Store) discard(id uint16, why error) error {
	if err := s.setAside(id); err != nil {
		return err
	}
	if d := s.wal.Damage(); d != nil && len(d.Groups) == 1 && d.Groups[id] != nil { // the log frees its segments after this one
		s.keepCopies(d.Files)
	}
	if err := s.wal.Drop(id); err != nil {
		return err
	}
	s.noteRebuilt(id, why)
	return nil
}

func (s *Store) noteRebuilt(id uint16, why error) {
	s.opts.Log.Error("stored data of a replica is damaged: it is rebuilt from its leader; see data/quarantine, and check this disk",
		"group", id, "err", why)
	s.rebuilds.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rebuilt[id] = why
}

// Rebuilt returns why this node's replica of a group was rebuilt since Open, nil if it was not.
func (s *Store) Rebuilt(id uint16) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rebuilt[id]
}

// setAside moves the directory of a group to the quarantine.
func (s *Store) setAside(id uint16) error {
	if there, err := disk.Exists(s.opts.FS, s.dir, groupDir(id)); err != nil || !there {
		return err
	}
	to, err := s.quarantined(groupDir(id))
	if err != nil {
		return err
	}
	if err := s.opts.FS.Rename(s.groupPath(id), to); err != nil {
		return fmt.Errorf("set damaged group aside: %w", err)
	}
	return errors.Join(s.opts.FS.SyncDir(filepath.Dir(to)), s.opts.FS.SyncDir(s.dir))
}

// keepCopies copies damaged log segments to the quarantine, for the operator. The originals stay, since other groups
// need them.
func (s *Store) keepCopies(paths []string) {
	for _, path := range paths {
		to, err := s.quarantined(filepath.Base(path))
		if err == nil {
			err = copyFile(s.opts.FS, path, to)
		}
		if err != nil {
			s.opts.Log.Warn("a damaged file could not be copied to the quarantine", "file", path, "err", err)
		}
	}
}

func copyFile(fsys disk.FS, from, to string) error {
	in, err := fsys.OpenFile(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := fsys.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(struct{ io.Writer }{out}, struct{ io.Reader }{in})
	return errors.Join(err, out.Close())
}

// quarantined returns a new path in the quarantine. If there are too many files in it, it removes the oldest.
func (s *Store) quarantined(name string) (string, error) {
	dir := filepath.Join(s.opts.Dir, quarantineDir)
	if err := s.opts.FS.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	entries, err := s.opts.FS.ReadDir(dir)
	if err != nil && !disk.IsNotExist(err) {
		return "", err
	}
	for i := range len(entries) - maxQuarantined + 1 { // sorted by name, which begins with the time
		if err := s.opts.FS.RemoveAll(filepath.Join(dir, entries[i].Name())); err != nil {
			return "", err
		}
	}
	stamp := time.Now().UTC().Format(quarantineStamp)
	return filepath.Join(dir, stamp+"-"+name), nil
}

// Quarantine stops this replica, since its data can not be trusted. No message of the replica leaves this node any
// more. The node then calls Store.Reset and opens the group again. Any goroutine may call Quarantine, and it does not
// block.
func (g *Group) Quarantine(reason error) {
	if !g.quarantined.CompareAndSwap(nil, &reason) {
		return
	}
	g.store.opts.Log.Error("data of a running replica is damaged: it stops and is rebuilt", "group", g.id, "err", reason)
	g.log.Report(reason) // so that the log waits for no snapshot
	g.transport.close()
	g.end()
	go g.raft.Shutdown() // on another goroutine, since Shutdown may wait for the caller
	g.changed()
}

// Quarantined returns why the replica was stopped, nil if it was not.
func (g *Group) Quarantined() error {
	if reason := g.quarantined.Load(); reason != nil {
		return *reason
	}
	return nil
}

// Reset closes a group that was quarantined, and removes its damaged data, so that it can be opened again, empty.
// Options.Rebuild or Options.Replaceable may refuse.
func (s *Store) Reset(g *Group) error {
	reason := g.Quarantined()
	if reason == nil {
		return nil
	}
	if err := s.mayRebuild(reason, g.id); err != nil {
		return err
	}
	g.close()
	err := s.discard(g.id, reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.groups[g.id] == g {
		delete(s.groups, g.id)
	}
	return err
}
