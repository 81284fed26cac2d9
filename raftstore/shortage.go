package raftstore

import (
	"errors"
	"time"

	"github.com/pushd/pushd/protocol/durable"
)

// Shortage describes a replica that needs its leader's snapshot, and has refused it for lack of disk space.
type Shortage struct {
	First, Last time.Time // of the refusals
	Spare       int64     // bytes that the disk could still take at the last one; negative if it was beyond full

	index uint64 // the replica's last, at every refusal
}

// Shortage returns false unless this replica has refused a snapshot for lack of disk space, and has stored neither an
// entry nor a snapshot since.
func (g *Group) Shortage() (Shortage, bool) {
	s := g.shortage.Load()
	if s == nil || s.index != g.LastIndex() {
		return Shortage{}, false
	}
	return *s, true
}

// noteShortage records a transfer's error, if it is for lack of disk space.
func (g *Group) noteShortage(err error) {
	if !errors.Is(err, ErrDiskFull) && !durable.IsFull(err) {
		return
	}
	now := time.Now()
	s, lasts := g.Shortage()
	if !lasts {
		s = Shortage{First: now, index: g.LastIndex()}
	}
	s.Last, s.Spare = now, g.store.measureSpare()
	g.shortage.Store(&s)
}
