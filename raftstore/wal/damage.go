package wal

import (
	"errors"
	"maps"
	"slices"
)

// gap is a run of frames that were synced and can no longer be read.
type gap struct {
	from, to uint64 // sequences
	why      error
	all      map[uint16]bool // not nil if it is not known whose records were lost: then any group may have lost some, except those in this set, which were dropped since
}

// gaps are the lost parts of a log, and the groups that may have lost records with them. Such a group must not go on
// with the rest: its term, its vote or entries that it acknowledged may be lost. So all later records of the group are
// skipped, until one says that the group was dropped, or that the gap was resolved, which means that the group was
// rebuilt.
type gaps struct {
	list     []*gap // not resolved
	suspects map[uint16]*gap
}

func (g *gaps) open(from, to uint64, why error) *gap {
	n := &gap{from: from, to: to, why: why}
	g.list = append(g.list, n)
	return n
}

// isSuspect reports whether the group may have lost records.
func (g *gaps) isSuspect(id uint16) bool {
	if g.suspects[id] != nil {
		return true
	}
	for _, n := range g.list {
		if n.all != nil && !n.all[id] {
			g.suspects[id] = n
			return true
		}
	}
	return false
}

// dropped notes that the group was dropped after all gaps so far.
func (g *gaps) dropped(id uint16) {
	delete(g.suspects, id)
	for _, n := range g.list {
		if n.all != nil {
			n.all[id] = true
		}
	}
}

// damage returns why replicas on this node must be rebuilt, nil if none must.
func (g *gaps) damage() error {
	var why []error
	for _, n := range g.list {
		// If it is not known whose records were lost, it may not even be known which groups there were.
		if of := slices.Collect(maps.Values(g.suspects)); n.all != nil && len(n.all) == 0 || slices.Contains(of, n) {
			why = append(why, n.why)
		}
	}
	return errors.Join(why...)
}

// resolve notes that the groups of a gap were rebuilt. A gap that has grown since then is not resolved.
func (g *gaps) resolve(from, to uint64) {
	g.list = slices.DeleteFunc(g.list, func(n *gap) bool {
		if n.from != from || n.to != to {
			return false
		}
		maps.DeleteFunc(g.suspects, func(_ uint16, of *gap) bool { return of == n })
		return true
	})
}

// Lost returns why a group may have lost records, nil if it has not.
func (w *Log) Lost(group uint16) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g := w.gaps.suspects[group]; g != nil {
		return g.why
	}
	return nil
}

// Damage is the damage that was found at start and has not been resolved.
type Damage struct {
	Err    error            // why replicas on this node must be rebuilt, nil if none must
	Groups map[uint16]error // groups that may have lost records, and why
	Any    bool             // other groups may have lost records, too
	Files  []string         // segments with damaged bytes
}

// Damage returns the damage that was found, nil if there is none.
func (w *Log) Damage() *Damage {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.gaps.list) == 0 {
		return nil
	}
	d := &Damage{Err: w.gaps.damage(), Groups: map[uint16]error{}}
	d.Any = slices.ContainsFunc(w.gaps.list, func(g *gap) bool { return g.all != nil })
	for id, g := range w.gaps.suspects {
		d.Groups[id] = g.why
	}
	for _, s := range w.segments {
		if s.damage != nil {
			d.Files = append(d.Files, s.path)
		}
	}
	return d
}

// dropLost drops a group that has lost records, if it is one. The last of them resolves the damage.
func (w *Log) dropLost(id uint16) error {
	w.mu.Lock()
	if w.gaps.suspects[id] == nil {
		w.mu.Unlock()
		return nil
	}
	w.gaps.dropped(id)
	lsn, last := w.addDropped(id), len(w.gaps.suspects) == 0
	w.mu.Unlock()
	if last {
		return w.ResolveDamage()
	}
	w.Kick()
	return w.Wait(lsn)
}

// ResolveDamage durably notes that the groups which lost records were rebuilt.
func (w *Log) ResolveDamage() error {
	w.mu.Lock()
	var lsn uint64
	for id := range w.gaps.suspects {
		lsn = w.addDropped(id)
	}
	for _, g := range w.gaps.list {
		f := w.openFrame(recordHeaderSize + 16)
		f.buf = appendIndexRecord(f.buf, recordResolved, 0, g.from, g.to)
		lsn = f.lsn
	}
	w.gaps = gaps{}
	w.mu.Unlock()
	w.Kick()
	if err := w.Wait(lsn); err != nil {
		return err
	}
	return w.noteNewest(w.current().number)
}
