package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pushd/pushd/broker/internal/copies"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/broker/internal/topics"
)

const (
	copiesPerStep  = 1024 // records that are indexed while a search waits, or [MaxReadBytes] of them
	copyTopicBytes = 160  // of a [copyTopic], without its name and its index
)

// CopyIndex finds the dead letters and Web Push retries in a replica's segments by their originals. It is neither stored
// nor replicated, and is safe for concurrent use.
type CopyIndex struct {
	replica *Replica
	bytes   atomic.Int64

	busy       chan struct{} // capacity 1; guards what follows, also while records are read
	lostQuorum uint64        // of the log that is indexed
	upTo       uint64        // every copy up to this position is indexed,
	next       uint64        // and up to this one once no topic is behind
	behind     []*copyTopic
	topics     []*copyTopic // by name
}

// copyTopic is one epoch of a topic that holds copies.
type copyTopic struct {
	name    string
	epoch   uint64 // the position at which it began
	upTo    uint64 // the position up to which it is indexed
	index   copies.Index
	damaged []uint64 // offsets of the copies that could not be read, and so may have any original
}

// Copies returns the replica's index of copies.
func (p *Replica) Copies() *CopyIndex { return &p.copies }

// Extend indexes some more copies, and reports whether it has all up to a position.
func (x *CopyIndex) Extend(ctx context.Context, position uint64) (done bool, err error) {
	err = x.lock(ctx)
	if err != nil {
		return false, err
	}
	defer x.unlock()
	end := x.followLog()
	position = min(position, end)
	if len(x.behind) == 0 && x.upTo < position {
		x.findBehind(end)
	}
	if len(x.behind) > 0 {
		err = x.extendFirst()
	}
	if len(x.behind) == 0 {
		x.upTo = x.next
	}
	return x.upTo >= position, err
}

// Prune forgets the copies that have left the disk.
func (x *CopyIndex) Prune(ctx context.Context) {
	if x.lock(ctx) != nil {
		return
	}
	defer x.unlock()
	size := int64(0)
	x.topics = slices.DeleteFunc(x.topics, func(c *copyTopic) bool { return !slices.Contains(x.behind, c) && x.epochOf(c) == 0 })
	for _, c := range x.topics {
		c.index.Prune(func(from, to uint64) bool { return x.isStored(c, from, to) })
		size += c.bytes()
	}
	x.bytes.Store(size)
}

// Bytes returns the memory that the index takes.
func (x *CopyIndex) Bytes() int64 { return x.bytes.Load() }

func (x *CopyIndex) lock(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	select {
	case x.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (x *CopyIndex) unlock() { <-x.busy }

// followLog returns the end of the log. It empties the index if a forced recovery may have put other events at its positions.
func (x *CopyIndex) followLog() (end uint64) {
	p := x.replica
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.lostQuorum != x.lostQuorum || p.position < x.next {
		x.lostQuorum, x.upTo, x.next, x.behind, x.topics = p.lostQuorum, 0, 0, nil, nil
		x.bytes.Store(0)
	}
	return p.position
}

// findBehind lists the topics with copies that are not indexed. At first that includes those whose copies have all expired.
func (x *CopyIndex) findBehind(end uint64) {
	x.next = end
	add := func(t *topics.Topic) {
		if t.Exists() && t.LastPosition > x.upTo {
			x.behind = append(x.behind, x.topicOf(t))
		}
	}
	if x.upTo == 0 {
		x.replica.eachMatching(copies.Selectors(), add)
	} else {
		x.replica.eachRetaining(copies.Selectors(), x.upTo, add)
	}
}

// topicOf returns the index of a topic's current epoch, and creates it if need be.
func (x *CopyIndex) topicOf(t *topics.Topic) *copyTopic {
	i, found := x.find(t.Name)
	if found && x.topics[i].epoch == t.Epoch {
		return x.topics[i]
	}
	c := &copyTopic{name: strings.Clone(t.Name), epoch: t.Epoch, upTo: t.Epoch - 1}
	x.bytes.Add(c.bytes())
	if found {
		x.bytes.Add(-x.topics[i].bytes())
		x.topics[i] = c
	} else {
		x.topics = slices.Insert(x.topics, i, c)
	}
	return c
}

func (x *CopyIndex) find(name string) (i int, found bool) {
	return slices.BinarySearchFunc(x.topics, name, func(c *copyTopic, name string) int { return strings.Compare(c.name, name) })
}

// extendFirst indexes the next records of the first topic that is behind.
func (x *CopyIndex) extendFirst() error {
	c := x.behind[0]
	positions, more := x.positionsAfter(c)
	before := c.bytes()
	defer func() {
		c.index.Sort()
		x.bytes.Add(c.bytes() - before)
	}()
	retained, _ := x.replica.RecordsAt(positions) // after an error, each is read alone
	for i, position := range positions {
		if i < len(retained) && retained[i] != nil {
			c.index.Add(copies.From(&retained[i].Event), position)
		} else if err := x.addAlone(c, position); err != nil {
			return err
		}
		c.upTo = position
	}
	if !more {
		x.behind = x.behind[1:]
	}
	return nil
}

// positionsAfter returns the positions of a topic's next records, including expired ones.
func (x *CopyIndex) positionsAfter(c *copyTopic) (positions []uint64, more bool) {
	p := x.replica
	p.view(func() {
		positions, more = nil, false
		t, size := c.in(p), int64(0)
		if t == nil {
			return
		}
		p.eachOf(t, c.upTo, func(s *segment.Segment, i int) bool {
			positions, size = append(positions, s.Position(i)), size+s.Span(i).Size()
			more = len(positions) == copiesPerStep || size >= MaxReadBytes
			return !more
		})
	})
	return positions, more && positions[len(positions)-1] < x.next
}

// addAlone indexes a record that may have expired, or be damaged.
func (x *CopyIndex) addAlone(c *copyTopic, position uint64) error {
	r, err := x.replica.ReadExpired(position)
	if r != nil {
		c.index.Add(copies.From(&r.Event), position)
	}
	if !errors.Is(err, segment.ErrDamaged) {
		return err
	}
	if gap, retained := x.replica.GapAt(Place{position, c.name}); retained {
		c.damaged = append(c.damaged, gap.From)
	}
	return nil
}

// epochOf returns the epoch that readers see, 0 if it has ended.
func (x *CopyIndex) epochOf(c *copyTopic) uint64 {
	p := x.replica
	p.mu.RLock()
	defer p.mu.RUnlock()
	if t := c.in(p); t != nil {
		return p.epochOf(t)
	}
	return 0
}

func (x *CopyIndex) isStored(c *copyTopic, from, to uint64) (stored bool) {
	p := x.replica
	p.view(func() {
		t := c.in(p)
		stored = t != nil && (t.Retains(to) || p.countRecords(t, from-1, to) > 0)
	})
	return stored
}

// in returns the topic, nil if the epoch has ended. p.mu is held.
func (c *copyTopic) in(p *Replica) *topics.Topic {
	if t := p.topics.Find(c.name); !p.closed && t != nil && t.Exists() && t.Epoch == c.epoch {
		return t
	}
	return nil
}

func (c *copyTopic) bytes() int64 {
	return int64(copyTopicBytes+len(c.name)+8*cap(c.damaged)) + c.index.Bytes()
}
