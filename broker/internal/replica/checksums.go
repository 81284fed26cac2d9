package replica

import (
	"github.com/pushd/pushd/broker/internal/command"
)

// NewChecksums lists the checksums of full segments that are not in the log yet.
func (p *Replica) NewChecksums() (list []command.Checksum) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for i, s := range p.segments {
		if i < len(p.segments)-1 && !s.Compared && !s.Sparse() && s.Checksum != 0 {
			list = append(list, command.Checksum{First: s.First, Size: s.Size, Sum: s.Checksum})
		}
	}
	return list
}

// compareChecksum compares a segment with the leader's. p.mu is held for writing.
func (p *Replica) compareChecksum(leaders command.Checksum) {
	i := p.segmentFrom(leaders.First)
	if i < 0 {
		return // retention has removed it
	}
	s := p.segments[i]
	if s.Compared || s.Sparse() || s.Checksum == 0 {
		return
	}
	s.Compared = true
	if s.Size != leaders.Size || s.Checksum != leaders.Sum {
		p.divergences = append(p.divergences, leaders)
	}
}

// segmentFrom returns the index of the segment that begins at a position, -1 if there is none. p.mu is held.
func (p *Replica) segmentFrom(first uint64) int {
	for i, s := range p.segments {
		if s.First == first {
			return i
		}
	}
	return -1
}

// TakeDivergences returns the differences that compareChecksum has found since the last call.
func (p *Replica) TakeDivergences() []command.Checksum {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.divergences
	p.divergences = nil
	return list
}

// ChecksumOf returns the checksum of a full segment. ok is false if the segment was compacted or removed.
func (p *Replica) ChecksumOf(first uint64) (c command.Checksum, ok bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	i := p.segmentFrom(first)
	if i < 0 || i == len(p.segments)-1 || p.segments[i].Sparse() || p.segments[i].Checksum == 0 {
		return c, false
	}
	return command.Checksum{First: first, Size: p.segments[i].Size, Sum: p.segments[i].Checksum}, true
}
