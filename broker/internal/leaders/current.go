package leaders

import (
	"context"
	"maps"
	"slices"
	"time"
)

const (
	// MaxLag is the age of the newest event that a read with a cursor may lack, and still be up to date.
	MaxLag     = time.Second
	renewEvery = MaxLag / 3
	renewFor   = time.Minute // after the last read; longer than a long poll
)

// confirmation says that a partition's leader had acknowledged nothing beyond a position at a time.
type confirmation struct {
	at       time.Time // when the question was sent
	position uint64
}

// confirmations are a partition's newest confirmation and two older ones. Under load, a follower never has the newest
// position, but it has those of a moment ago.
type confirmations [3]confirmation

func (l confirmations) with(c confirmation) confirmations {
	switch {
	case c.at.Before(l[0].at):
		return l
	case c.at.Sub(l[1].at) < renewEvery*3/4:
		return confirmations{c, l[1], l[2]}
	}
	return confirmations{c, c, l[1]}
}

// Current reports whether a replica at a position has everything that any node acknowledged before a time. It is the
// one test of whether a node may speak for a partition: reads, lists, backups and readiness differ only in the time.
// It does not wait; [Set.LearnPositions] and [Set.KeepCurrent] ask the leader.
func (s *Set) Current(partition uint16, since time.Time, position uint64) bool {
	if s.HasAllAcked(partition) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.confirmed[partition] {
		if !c.at.IsZero() && !c.at.Before(since) && position >= c.position {
			return true
		}
	}
	return false
}

// AdvanceAcked advances [Set.Acked] to cover everything that any node acknowledged before a time. It reports whether a
// leader has confirmed that position. It does not wait.
func (s *Set) AdvanceAcked(partition uint16, since time.Time) (confirmed bool) {
	if s.HasAllAcked(partition) {
		return true
	}
	s.mu.Lock()
	newest := s.confirmed[partition][0]
	s.mu.Unlock()
	if newest.at.IsZero() || newest.at.Before(since) {
		return false
	}
	s.Acked.Advance(partition, newest.position)
	return true
}

// KeepCurrent has a partition's position confirmed in the background for the next minute, so that reads need no round
// trip of their own. The channel is closed after the next round.
func (s *Set) KeepCurrent(partition uint16) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.wanted) == 0 {
		s.Go(s.renew)
	}
	s.wanted[partition] = time.Now()
	return s.renewed
}

// renew asks for the positions of the wanted partitions until there are none.
func (s *Set) renew(ctx context.Context) {
	for {
		partitions := s.stillWanted()
		if len(partitions) == 0 {
			return
		}
		for leader, list := range s.byLeader(partitions) {
			s.askPositions(leader, list)
		}
		asked := time.Now()
		select {
		case <-ctx.Done():
			return
		case <-time.After(renewEvery - time.Duration(asked.UnixNano())%renewEvery): // all nodes wake up together
		}
		for _, id := range partitions {
			if leader, _ := s.Leader(id); s.Log(id) == nil && !s.Current(id, asked.Add(-renewEvery), ^uint64(0)) {
				s.Go(func(ctx context.Context) { s.learnLeader(ctx, id, leader) })
			}
		}
	}
}

// stillWanted begins a round of renewals, and returns its partitions.
func (s *Set) stillWanted() []uint16 {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.renewed)
	s.renewed = make(chan struct{})
	maps.DeleteFunc(s.wanted, func(_ uint16, at time.Time) bool { return time.Since(at) > renewFor })
	return slices.Collect(maps.Keys(s.wanted))
}
