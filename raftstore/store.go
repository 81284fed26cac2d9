package raftstore

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

const droppedPrefix = "dropped-"

// Store holds the groups of one node.
type Store struct {
	opts Options
	dir  string // directory of the groups' snapshots
	wal  *wal.Log
	disk *disk.Space
	mux  *mux

	lostAny   bool          // records were lost, and it is not known of which groups
	housekeep chan struct{} // capacity 1
	closing   chan struct{}
	kept      sync.WaitGroup
	purger    purger

	rebuilds, leaderships atomic.Uint64 // for Stats
	shutdownFields        shutdownFields
	offered               atomic.Int64 // bytes of all writes that [Store.checkRoom] was asked about
	measureAfter          atomic.Int64 // value of offered beyond which it measures the disk again

	mu      sync.Mutex // guards what follows
	closed  bool
	groups  map[uint16]*Group // a nil value is a group that is being opened or dropped
	rebuilt map[uint16]error  // groups that were rebuilt since Open, and why
}

// Open opens or creates the store in o.Dir and replays its log. Groups start with [Store.OpenGroup].
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	if err := o.check(); err != nil {
		return nil, err
	}
	s := &Store{
		opts: o, dir: filepath.Join(o.Dir, "raft"), groups: map[uint16]*Group{}, rebuilt: map[uint16]error{},
		housekeep: make(chan struct{}, 1), closing: make(chan struct{}),
	}
	disk := disk.WatchSpace(disk.SpaceOptions{FS: o.FS, Dir: o.Dir, MinFree: o.MinFree, Reserve: o.SegmentBytes, Log: o.Log})
	w, err := wal.Open(wal.Options{
		Dir: o.Dir, FS: o.FS, SegmentBytes: o.SegmentBytes, TrailingBytes: o.SnapshotBytes / trailingPart,
		Fatal: o.Fatal, Synced: o.Synced, Crowded: s.wakeKeeping, SurveyOnly: o.surveyOnly, Disk: disk, Unapplied: s.bytesToApply,
		Rebuild: func(error) error { return nil }, Accept: s.acceptDamage, // which decides about a missing segment, too
	})
	if err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	s.wal, s.disk = w, disk
	if o.surveyOnly {
		s.mux = newMux(o, w)
		return s, nil
	}
	if err := errors.Join(s.finishDrops(), s.rebuildLost()); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	s.mux = newMux(o, w)
	s.purger.store = s
	s.kept.Go(s.keep)
	return s, nil
}

// Close stops all groups, writes pending records, and closes the files and the listener. Options.Fatal must not call it
// on its own goroutine.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	groups := s.openGroups()
	s.mu.Unlock()
	close(s.closing)
	s.mux.close() // first, so that no answer leaves this node that is not on disk
	s.wal.Leave()
	for _, g := range groups {
		g.close()
	}
	s.kept.Wait()
	return s.wal.Close()
}

// openGroups returns the open groups. s.mu is held.
func (s *Store) openGroups() []*Group {
	var groups []*Group
	for _, g := range s.groups {
		if g != nil {
			groups = append(groups, g)
		}
	}
	return groups
}

// running returns an open group, nil if it is not open.
func (s *Store) running(id uint16) *Group {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.groups[id]
}

// Groups returns the ids of the groups with state on disk, in order.
func (s *Store) Groups() []uint16 {
	ids := s.wal.GroupIDs()
	if d := s.wal.Damage(); d != nil && !s.opts.surveyOnly {
		ids = slices.AppendSeq(ids, maps.Keys(d.Groups))
		slices.Sort(ids)
	}
	return ids
}

// OpenGroup starts this node's replica of a group. If the store has no data of the group, bootstrap decides: with a
// list, the same on each of these nodes, they start the group as its voters. With nil, the replica waits until a leader
// adds it.
func (s *Store) OpenGroup(id uint16, sm StateMachine, bootstrap []string) (*Group, error) {
	if err := s.reserve(id); err != nil {
		return nil, err
	}
	defer s.kept.Done()
	g, err := s.openOrRebuild(id, sm, bootstrap)
	s.mu.Lock()
	if err != nil {
		delete(s.groups, id)
		s.mu.Unlock()
		return nil, fmt.Errorf("open group %d: %w", id, err)
	}
	closed := s.closed
	s.groups[id] = g
	s.mu.Unlock()
	if closed {
		g.close()
		return nil, ErrClosed
	}
	s.wakeKeeping()
	return g, nil
}

// reserve claims a group that is not open. Close keeps the log open until the caller calls s.kept.Done, because
// hashicorp/raft panics if it cannot read an entry while it starts.
func (s *Store) reserve(id uint16) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch _, open := s.groups[id]; {
	case s.closed:
		return ErrClosed
	case open:
		return fmt.Errorf("group %d: %w", id, ErrGroupOpen)
	case len(s.groups) >= MaxGroups:
		return fmt.Errorf("group %d: the limit of %d open groups is reached", id, MaxGroups)
	}
	s.kept.Add(1)
	s.groups[id] = nil
	return nil
}

// DropGroup stops a group, if it is open, and forgets all about it on disk.
func (s *Store) DropGroup(id uint16) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return ErrClosed
	}
	g, open := s.groups[id]
	if open && g == nil {
		s.mu.Unlock()
		return fmt.Errorf("drop group %d: it is being opened", id)
	}
	s.groups[id] = nil // keeps others from opening it
	s.mu.Unlock()
	if g != nil {
		g.close()
	}
	err := s.forget(id)
	s.Erase() // this node will not learn of later deletions in the group
	s.mu.Lock()
	delete(s.groups, id)
	s.mu.Unlock()
	if err != nil {
		return fmt.Errorf("drop group %d: %w", id, err)
	}
	return nil
}

func groupDir(id uint16) string { return fmt.Sprintf("g%05d", id) }

// forget removes a group from the directory and the log. It renames the directory first: so after a crash, Open knows
// that it has to finish this.
func (s *Store) forget(id uint16) error {
	from, aside := filepath.Join(s.dir, groupDir(id)), filepath.Join(s.dir, droppedPrefix+groupDir(id))
	if err := s.opts.FS.MkdirAll(from, 0o700); err != nil {
		return err
	}
	if err := s.opts.FS.RemoveAll(aside); err != nil {
		return err
	}
	if err := s.opts.FS.Rename(from, aside); err != nil {
		return err
	}
	if err := s.opts.FS.SyncDir(s.dir); err != nil {
		return err
	}
	return s.finishDrop(id, aside)
}

func (s *Store) finishDrop(id uint16, aside string) error {
	if err := s.wal.Drop(id); err != nil {
		return err
	}
	// The removal must be durable. Otherwise the directory could come back after a crash, and Open would drop a group
	// that was opened again.
	return errors.Join(s.opts.FS.RemoveAll(aside), s.opts.FS.SyncDir(s.dir))
}

func (s *Store) finishDrops() error {
	ids, err := s.groupDirs(droppedPrefix)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.finishDrop(id, filepath.Join(s.dir, droppedPrefix+groupDir(id))); err != nil {
			return fmt.Errorf("finish dropping group %d: %w", id, err)
		}
	}
	return nil
}

// groupDirs lists the groups that have a directory whose name begins with a prefix.
func (s *Store) groupDirs(prefix string) (ids []uint16, err error) {
	entries, err := s.opts.FS.ReadDir(s.dir)
	if err != nil && !disk.IsNotExist(err) {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	for _, e := range entries {
		number, ok := strings.CutPrefix(e.Name(), prefix+"g")
		id, err := strconv.ParseUint(number, 10, 16)
		if ok && err == nil {
			ids = append(ids, uint16(id))
		}
	}
	return ids, nil
}

// signal wakes the goroutine that receives from a channel of capacity 1. If a signal is waiting already, it does
// nothing.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

func (s *Store) wakeKeeping() { signal(s.housekeep) }

// keep takes snapshots of groups that have written enough log, and frees old log segments. It takes one snapshot at a
// time, so that the disk is not overloaded.
func (s *Store) keep() {
	tick := time.NewTicker(keepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-s.housekeep:
		case <-s.closing:
			return
		}
		s.mu.Lock()
		groups := s.openGroups()
		s.mu.Unlock()
		level := s.disk.Measure(time.Now())
		if s.Full() {
			level = disk.Full
		}
		for _, g := range groups {
			if g.wantsSnapshot.Load() || s.isSnapshotDue(g) {
				s.snapshot(g)
			}
		}
		s.relieve()
		s.purger.step(time.Now(), level)
	}
}

// isSnapshotDue reports whether a group has written enough log to pay for a snapshot, and can take one cheaply.
func (s *Store) isSnapshotDue(g *Group) bool {
	least := s.opts.SnapshotBytes
	if last := g.snapshots.newest(); last != nil {
		least = max(least, logPerState*last.StateBytes)
	}
	if g.log.Uncovered() <= least {
		return false
	}
	sm, ok := g.machine.sm.(Postponer)
	return !ok || !sm.PostponesSnapshot()
}

func (s *Store) snapshot(g *Group) {
	select {
	case <-s.closing:
		return
	default:
	}
	if g.Quarantined() != nil {
		return
	}
	if err := g.Snapshot(); err != nil {
		s.opts.Log.Warn("snapshot of a group failed; retrying", "group", g.id, "err", err)
	}
}

// relieve frees the oldest log segment if there are too many.
func (s *Store) relieve() {
	oldest, crowded := s.wal.Oldest()
	if !crowded {
		return
	}
	for _, id := range s.Groups() {
		if l := s.wal.Group(id); l != nil {
			s.releaseOrSnapshot(s.running(id), func() bool { return l.Release(oldest) })
		}
	}
	s.wal.Kick()
}

// progress is how far a group has applied its log. A snapshot covers what is done, and the barriers after that, which
// the state machine never sees.
type progress struct{ queued, done uint64 }

// releaseOrSnapshot moves a group out of a log segment, with a snapshot if release asks for one. g is nil if the group
// is closed. A group that has applied nothing since its last such snapshot would gain nothing from another.
func (s *Store) releaseOrSnapshot(g *Group, release func() (needSnapshot bool)) {
	needSnapshot := release()
	if !needSnapshot || g == nil {
		return
	}
	applied := progress{queued: g.raft.AppliedIndex(), done: g.machine.applied.Load()}
	if applied == g.releasedAt {
		return
	}
	g.releasedAt = applied
	s.snapshot(g)
	release()
}

func (s *Store) groupPath(id uint16) string { return filepath.Join(s.dir, groupDir(id)) }
