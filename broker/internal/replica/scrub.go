package replica

import (
	"errors"
	"os"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol/sleep"
)

// Scrub reads all sealed segments again and again, at rate bytes per second, until the node stops. So damage is found
// while other replicas still have the right bytes.
func (r *Repairs) Scrub(replicas func() []*Replica, rate int) {
	for r.Running.Err() == nil {
		read := 0
		for _, p := range replicas() {
			read += r.ScrubReplica(p, rate)
		}
		if read < rate { // a few small segments would otherwise be read thousands of times per second
			sleep.For(r.Running, scrubPause)
		}
	}
}

// ScrubReplica reads a replica's sealed segments once, and returns how many bytes that was.
func (r *Repairs) ScrubReplica(p *Replica, rate int) (read int) {
	for _, s := range p.sealedSegments() {
		read += r.scrubSegment(p, s, rate)
	}
	return read
}

func (p *Replica) sealedSegments() (list []*segment.Segment) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, s := range p.segments {
		if s.Sealed() {
			list = append(list, s)
		}
	}
	return list
}

// scrubSegment reads a segment's records and its index file, and repairs what is damaged. It returns how many bytes it
// has read.
func (r *Repairs) scrubSegment(p *Replica, s *segment.Segment, rate int) (read int) {
	if p.lacksFile(s) && r.Damaged != nil {
		r.Damaged(p.id, s.Path+" is missing")
		return read
	}
	r.scrubHead(p, s) // first, because rebuilding the index needs it
	read += int(r.scrubIndex(p, s))
	for next := 0; ; {
		records := p.someRecords(s, next)
		if len(records) == 0 || r.Running.Err() != nil {
			return read
		}
		next += len(records)
		bytes := 0
		for _, w := range records {
			bytes += int(w.Size())
			if _, err := w.Read(); errors.Is(err, segment.ErrDamaged) && r.Fetch != nil {
				_ = r.repair(p, &damagedError{w.Position, err}) // it logs why it fails
			}
		}
		read += bytes
		sleep.For(r.Running, time.Duration(bytes)*time.Second/time.Duration(rate))
	}
}

// scrubHead repairs a segment's header from what its index says.
func (r *Repairs) scrubHead(p *Replica, s *segment.Segment) {
	p.mu.RLock()
	compacted := s.Sparse()
	p.mu.RUnlock()
	damaged, err := s.RepairSealedHead(compacted)
	if !damaged {
		return
	}
	if r.found.Add(1); err != nil {
		r.Log.Error("cannot repair the header of a segment", "partition", p.id, "path", s.Path, "err", err)
		return
	}
	r.repaired.Add(1)
	r.Log.Warn("a damaged segment header was repaired; check this node's disk", "partition", p.id, "path", s.Path)
}

// lacksFile reports whether the file of a segment is missing, though the segment still belongs to the partition.
func (p *Replica) lacksFile(s *segment.Segment) bool {
	p.files.Lock() // so that no file is moved meanwhile
	defer p.files.Unlock()
	_, err := os.Stat(s.Path)
	p.mu.RLock()
	defer p.mu.RUnlock()
	return errors.Is(err, os.ErrNotExist) && !p.closed && p.hasSegment(s)
}

// someRecords lists the next records of a segment, none if the segment no longer belongs to the partition.
func (p *Replica) someRecords(s *segment.Segment, from int) (list []segment.Span) {
	p.view(func() {
		if list = nil; !p.hasSegment(s) {
			return
		}
		for i := from; i < s.Len() && len(list) < scrubRecords; i++ {
			list = append(list, s.Span(i))
		}
	})
	return list
}

// scrubIndex checks a segment's index file. A damaged one is made again from the segment.
func (r *Repairs) scrubIndex(p *Replica, s *segment.Segment) (read int64) {
	err := s.CheckIndex()
	if errors.Is(err, os.ErrNotExist) {
		return 0 // retention or compaction has removed it
	}
	if err == nil {
		return s.IndexSize()
	}
	r.found.Add(1)
	path := segment.IndexPath(s.Path)
	r.Log.Warn("rebuilding a damaged index file; check this node's disk", "partition", p.id, "path", path, "err", err)
	if err := p.reindex(s); err != nil {
		r.Log.Error("cannot rebuild an index file", "partition", p.id, "path", path, "err", err)
		return s.IndexSize()
	}
	r.repaired.Add(1)
	return s.IndexSize()
}

// reindex makes a sealed segment's index again from its records. Housekeeping then seals the segment again. It holds
// the whole segment in memory, so a node does that for one at a time, and once for all who have found the same fault.
func (p *Replica) reindex(s *segment.Segment) error {
	wrong := p.indexOf(s)
	p.budget.rescans <- struct{}{}
	defer func() { <-p.budget.rescans }()
	if p.indexOf(s) != wrong {
		return nil
	}
	x, err := s.Rescan(p.slotOf)
	if err != nil {
		return err
	}
	p.replaceIndex(s, x)
	return nil
}

func (p *Replica) indexOf(s *segment.Segment) *segment.Index {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return s.Index
}

// repairIndexes rewrites the index files that have failed while they were read.
func (r *Repairs) repairIndexes(p *Replica) {
	var failed []*segment.Segment
	p.mu.RLock()
	for _, s := range p.segments {
		if s.TakeFault() {
			failed = append(failed, s)
		}
	}
	p.mu.RUnlock()
	for _, s := range failed {
		r.scrubIndex(p, s)
	}
}
