package raftstore

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxChallengePause      = time.Minute
	maxPauseWithNewEntries = 5 * time.Second  // with which the replica may win
	challengeLapse         = 10 * time.Second // without a request, after which the next one concerns a new fault
)

func (m *mux) challengeLeaders(node string) bool {
	var challenged atomic.Bool
	var wg sync.WaitGroup
	for _, p := range m.allTransports() {
		wg.Go(func() {
			if rank, term, ok := p.rankAfter(node); ok && p.replica.reachesMost() && p.challenges.allow(time.Now(), p.log.Last()) {
				challenged.Store(true)
				m.spawn(func() { m.replaceLeader(p, node, rank, term) })
			}
		})
	}
	wg.Wait()
	return challenged.Load()
}

// challengeBackoff spaces the challenges of a replica that keeps losing, also to leaders that take turns. The replica cannot
// ask whether it would win, because voters refuse pre-votes while they have a leader.
type challengeBackoff struct {
	mu                           sync.Mutex
	began, requested, challenged time.Time
	lastIndex                    uint64 // of the replica's log, when it challenged
}

// allow reports whether a challenge may go ahead. The pause after it is half the time since the first one.
func (b *challengeBackoff) allow(now time.Time, lastIndex uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.requested) > challengeLapse {
		b.began, b.challenged = now, now
	}
	b.requested = now
	pause := min(b.challenged.Sub(b.began)/2, maxChallengePause)
	if lastIndex != b.lastIndex {
		pause = min(pause, maxPauseWithNewEntries)
	}
	if now.Sub(b.challenged) < pause {
		return false
	}
	b.challenged, b.lastIndex = now, lastIndex
	return true
}
