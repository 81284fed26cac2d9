package replica

import (
	"slices"

	"github.com/pushd/pushd/protocol"
)

const (
	recentErasures = 8 * protocol.MaxEraseOffsets // events in each generation of [recentlyErased]
	goneChunk      = 256                          // positions that are looked up under one lock
)

// recentlyErased names the latest erased events by their offsets, which the index cannot resolve once they have expired.
// It serves requests that were running meanwhile, so it is neither stored nor replicated. Replica.mu guards it.
type recentlyErased struct{ newer, older map[epochOffset]bool }

// epochOffset identifies an event, since an epoch is a position.
type epochOffset struct{ epoch, offset uint64 }

func (r *recentlyErased) add(epoch, offset uint64) {
	if len(r.newer) == recentErasures {
		r.age()
	}
	if r.newer == nil {
		r.newer = map[epochOffset]bool{}
	}
	r.newer[epochOffset{epoch, offset}] = true
}

// age forgets the older generation.
func (r *recentlyErased) age() { r.newer, r.older = nil, r.newer }

func (r *recentlyErased) has(epoch, offset uint64) bool {
	return r.newer[epochOffset{epoch, offset}] || r.older[epochOffset{epoch, offset}]
}

// RemovalOf tells the holder of a copy whether its original was erased, and whether it was deleted, as far as the replica
// remembers. An event that has only expired is neither. The epoch is 0 if unknown. It reads no file.
func (p *Replica) RemovalOf(topic string, epoch, offset uint64) (erased, deleted bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	t := p.known(topic)
	if t == nil {
		return false, false
	}
	current := t.Exists() && (epoch == 0 || epoch == p.epochOf(t))
	if current {
		expired := p.erased.expiredOf(t)
		return p.recentlyErased.has(t.Epoch, offset) || expired.offsets.Has(offset), false
	}
	epochs := t.DeletedEpochs()
	for i, old := range epochs {
		isLatest := i == len(epochs)-1 && !t.Exists()
		erased = erased || old.Epoch == epoch && p.recentlyErased.has(epoch, offset)
		deleted = deleted || old.Reason == protocol.GapDeleted && (isLatest || epoch != 0 && epoch <= old.LastPosition)
	}
	return erased, deleted
}

// GoneAmong returns those positions whose events are erased or no longer retained. It reads only the index.
func (p *Replica) GoneAmong(positions []uint64) (gone []uint64) {
	for part := range slices.Chunk(positions, goneChunk) {
		found := len(gone)
		p.view(func() {
			gone = gone[:found]
			for _, position := range part {
				if !p.closed && p.isGone(position) {
					gone = append(gone, position)
				}
			}
		})
	}
	return gone
}

// isGone is a step. p.mu is held.
func (p *Replica) isGone(position uint64) bool {
	if p.erased.positions.Has(position) {
		return true
	}
	if position > p.lostUpTo {
		return false
	}
	s, i, ok := p.findRecord(position)
	if !ok {
		return true
	}
	t := p.topics.Of(s.Index, i)
	return t == nil || !t.Retains(position)
}
