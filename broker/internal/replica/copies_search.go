package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// CopyPage is a part of the result of a search.
type CopyPage struct {
	Copies  []copies.Copy `json:"copies,omitempty"`  // those that have expired are not read, and name no original
	Next    *copies.Ref   `json:"next,omitempty"`    // after which the search continues; nil at its end
	Damaged bool          `json:"damaged,omitempty"` // a record that could not be read may be another
}

// Search returns a page of the copies that may be those of some originals, and are not erased. It indexes what the replica
// has first. It passes the errors of damaged records to repair.
func (x *CopyIndex) Search(ctx context.Context, of []copies.Originals, after copies.Ref, repair func(error)) (page CopyPage, err error) {
	p := x.replica
	for end, done := p.End(), false; !done; {
		done, err = x.Extend(ctx, end)
		if err != nil {
			return page, err
		}
	}
	candidates, next, err := x.candidates(ctx, copies.NewQuery(of), after)
	if err != nil {
		return page, err
	}
	page.Next = next
	set := copies.NewSet(of)
	for _, group := range candidates {
		err = p.readCandidates(ctx, group, set, &page, repair)
		if err != nil {
			return page, err
		}
	}
	return page, p.checkOpen()
}

// candidates returns the next offsets that the index has for a query, by topic.
func (x *CopyIndex) candidates(ctx context.Context, q copies.Query, after copies.Ref) (groups []copies.Originals, next *copies.Ref, err error) {
	err = x.lock(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer x.unlock()
	first, _ := x.find(after.Topic)
	room := protocol.MaxEraseOffsets
	for _, c := range x.topics[first:] {
		if c.name != after.Topic {
			after.Offset = 0
		}
		offsets := c.candidates(q, after.Offset, room)
		if len(offsets) == 0 {
			continue
		}
		if epoch := x.epochOf(c); epoch != 0 {
			groups = append(groups, copies.Originals{Topic: c.name, Epoch: epoch, Offsets: offsets})
			room -= len(offsets)
		}
		if room == 0 {
			return groups, &copies.Ref{Topic: c.name, Offset: offsets[len(offsets)-1]}, nil
		}
	}
	return groups, nil, nil
}

func (c *copyTopic) candidates(q copies.Query, after uint64, limit int) []uint64 {
	offsets := c.index.Candidates(q, after, limit)
	if i, _ := slices.BinarySearch(c.damaged, after+1); i < len(c.damaged) {
		offsets = slices.Sorted(slices.Values(append(offsets, c.damaged[i:]...)))
	}
	return offsets[:min(len(offsets), limit)]
}

// readCandidates adds to a page the candidates that name one of the originals, since hashes can collide.
func (p *Replica) readCandidates(ctx context.Context, group copies.Originals, set copies.Set, page *CopyPage, repair func(error)) error {
	positions := p.positionsOf(group.Topic, group.Offsets)
	for _, offset := range group.Offsets {
		position, retained := positions[offset]
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !retained {
			page.Copies = append(page.Copies, copies.Copy{At: copies.Ref{Topic: group.Topic, Epoch: group.Epoch, Offset: offset}})
		}
		if !retained || p.isErased(position) {
			continue
		}
		switch r, err := p.ReadExpired(position); {
		case errors.Is(err, segment.ErrDamaged):
			page.Damaged = true
			repair(err)
		case err != nil:
			return err
		case r != nil:
			if c := copies.From(&r.Event); slices.ContainsFunc(c.Of, set.MayHave) {
				page.Copies = append(page.Copies, c)
			}
		}
	}
	return nil
}

func (p *Replica) checkOpen() error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.closed {
		return ErrGone
	}
	return nil
}

// FateOf tells what has become of a copy's original. It reads only the index.
func (p *Replica) FateOf(r copies.Ref) copies.Fate {
	current, restored := p.placeEpoch(r)
	if !current && !restored {
		erased, deleted := p.RemovalOf(r.Topic, r.Epoch, r.Offset)
		return copies.Fate{Removed: erased || deleted}
	}
	erased, _ := p.RemovalOf(r.Topic, 0, r.Offset)
	if !erased && p.Erasures() > 0 {
		erased = p.isErased(p.positionsOf(r.Topic, []uint64{r.Offset})[r.Offset])
	}
	return copies.Fate{Current: current, Removed: erased}
}

// placeEpoch reports whether an event's epoch is its topic's current one, which a forced recovery may have raised, or
// else whether it may be the one that the topic had before a restore.
func (p *Replica) placeEpoch(r copies.Ref) (current, restored bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	t := p.topics.Find(r.Topic)
	switch {
	case t == nil || !t.Exists():
		return false, false
	case r.Epoch == 0 || t.Epoch <= r.Epoch && r.Epoch <= p.epochOf(t):
		return true, false
	case t.Past == nil || t.Past.Source == 0:
		return false, false
	}
	for _, old := range t.DeletedEpochs() {
		if old.Epoch == r.Epoch {
			return false, r.Epoch == t.Past.Source
		}
	}
	return false, true
}
