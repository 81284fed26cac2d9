package raftstore

import (
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/wal"
)

// Erase removes, in the background, all commands that snapshots cover at the time of the call from the files of the
// log, except each group's last entry. That takes about 15 s, or up to 20 minutes if followers lag. The present
// content of the quarantine is removed when it is 30 minutes old. A request does not survive Close.
func (s *Store) Erase() { s.purger.eraseWanted.Store(true) }

// ErasedBefore returns a time before which all calls of [Store.Erase] have had their effect on the log.
func (s *Store) ErasedBefore() time.Time {
	if at := s.purger.erasedBefore.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Shrink frees, in the background, the inactive segments of the log that no follower needs.
func (s *Store) Shrink() {
	s.purger.shrinkWanted.Store(true)
	s.wakeKeeping()
}

// purger carries out Erase and Shrink. Apart from the atomic ones, its fields belong to [Store.keep].
type purger struct {
	store                     *Store
	eraseWanted, shrinkWanted atomic.Bool
	erasedBefore              atomic.Pointer[time.Time]

	shrinking   *wal.Purge // nil if the log is not being shrunk
	shrinkUntil time.Time  // when to give up on the segments that it has not freed

	erasing    *wal.Purge // nil if no erasure is running
	looked     time.Time  // when the requests were last taken
	rotated    time.Time  // when the log left the segments of that erasure; zero until then
	quarantine time.Time  // files quarantined before this time are to be removed; zero if none are left
	level      disk.Level // for which the log has shrunk, as of the last step
}

func (p *purger) step(now time.Time, level disk.Level) {
	s := p.store
	if level == disk.Low && !p.canSpareLog() {
		level = disk.Enough
	}
	if p.shrinkWanted.Swap(false) || level > p.level {
		p.shrinking, p.shrinkUntil = s.wal.PurgeInactive(), now.Add(shrinkPatience)
	}
	p.level = level
	if p.shrinking != nil {
		done := p.release(p.shrinking, false)
		if done || now.After(p.shrinkUntil) {
			p.shrinking = nil
		}
	}
	if p.erasing == nil {
		p.beginErasing(now)
	}
	if p.erasing != nil {
		p.erase(now)
	}
	if !p.quarantine.IsZero() && p.clearQuarantine(now) {
		p.quarantine = time.Time{}
	}
}

// beginErasing begins an erasure if one is needed. Otherwise all earlier requests are done.
func (p *purger) beginErasing(now time.Time) {
	p.looked = time.Now()
	wanted := p.eraseWanted.Swap(false)
	if wanted {
		p.quarantine = now
	}
	if wanted || p.store.wal.HoldsDropped() {
		p.erasing, p.rotated = p.store.wal.PurgeAll(), time.Time{}
	} else {
		p.noteErased()
	}
}

func (p *purger) noteErased() {
	looked := p.looked
	p.erasedBefore.Store(&looked)
}

// canSpareLog reports whether the log may shrink on a disk that is only low. If the minimum is too small for a
// compaction, new events would take the room that one needs. In a group with other replicas, a follower cannot tell
// which entries they lack, and the space that it gains would make it their leader.
func (p *purger) canSpareLog() bool {
	s := p.store
	_, least := s.disk.Free()
	mayBeShared := func(id uint16) bool {
		g := s.running(id)
		return g == nil || len(g.Replicas()) != 1
	}
	return least >= compactionSegments*s.opts.SegmentBytes && !slices.ContainsFunc(s.Groups(), mayBeShared)
}

func (p *purger) erase(now time.Time) {
	if p.rotated.IsZero() {
		free, least := p.store.disk.Free()
		if room := least == 0 || free >= p.store.opts.SegmentBytes+lastFreeBytes; room && p.erasing.Rotate() {
			p.rotated = now
		}
		return
	}
	if waited := now.Sub(p.rotated); waited >= eraseGrace && p.release(p.erasing, waited >= erasePatience) {
		p.erasing = nil
		p.noteErased()
	}
}

// release moves all groups out of the segments of a purge, and reports whether those are gone. Unless force is set, it
// skips groups with a follower that would then need a snapshot.
func (p *purger) release(purge *wal.Purge, force bool) bool {
	return purge.Advance(func(l *wal.GroupLog, release func() bool) {
		g := p.store.running(l.ID)
		if g != nil && !force && purge.Needed(l, followerIndexes(g)) {
			return
		}
		p.store.releaseOrSnapshot(g, release)
	})
}

func followerIndexes(g *Group) (acked []uint64) {
	for _, follower := range g.Progress() {
		acked = append(acked, follower.Acked)
	}
	return acked
}

// clearQuarantine removes the quarantined files that may contain erased commands, once the operator has had
// quarantineKeep to copy them. It reports whether none are left.
func (p *purger) clearQuarantine(now time.Time) (done bool) {
	o := p.store.opts
	dir := filepath.Join(o.Dir, quarantineDir)
	entries, err := o.FS.ReadDir(dir)
	if err != nil {
		return disk.IsNotExist(err)
	}
	done = true
	for _, e := range entries {
		stamp, _, _ := strings.Cut(e.Name(), "-")
		at, err := time.Parse(quarantineStamp, stamp)
		if err != nil || at.After(p.quarantine) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if now.Sub(at) < quarantineKeep {
			done = false
		} else if err := o.FS.RemoveAll(path); err != nil {
			o.Log.Error("cannot remove a quarantined file that may contain deleted events", "path", path, "err", err)
		} else {
			o.Log.Info("removed a quarantined file that may contain deleted events", "path", path)
		}
	}
	return done
}
