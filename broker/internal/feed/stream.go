package feed

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

// errBadFrame says that a frame can't be decoded, or does not fit the request.
var errBadFrame = errors.New("the feed's frame is malformed")

// errSkipped ends a stream that has skipped events. Every reader would have to ask a replica whether it has missed
// any, whereas the first frame of the next stream tells that for all topics.
var errSkipped = errors.New("the feed's source has skipped events")

// stream is one attempt to get events from a node.
type stream struct {
	feed         *Feed
	node         string
	id           uint64
	anyNode      bool                      // the node need not be the leader
	heard        atomic.Pointer[time.Time] // when the last frame came; nil: none has come
	upTo         uint64                    // where the last frame ended
	first        chan struct{}             // closed when the first frame has come
	leader       string                    // a better source, which this one has named
	leaderIsBack bool                      // the stream ended because the leader, which was silent, answers again
}

// keepStream keeps a stream from one of the partition's replicas until ctx ends.
func (f *Feed) keepStream(ctx context.Context) {
	wait, silent := retryPause, map[string]bool{}
	for failed := 0; ctx.Err() == nil; {
		if f.tryReplicas(ctx, silent) {
			failed, wait = 0, retryPause
		} else {
			clear(silent)
			wait = min(2*wait, Tick)
			if failed++; f.waitOutOutage(ctx) {
				failed, wait = 0, retryPause // readers would have fared no better, so they keep waiting here
			} else if failed > maxFailedRounds {
				f.disconnect()
			}
		}
		sleep.For(ctx, wait)
	}
}

// waitOutOutage waits while no replica serves reads, and reports whether that was so. A trial read is small, whereas a
// request for a stream lists every topic.
func (f *Feed) waitOutOutage(ctx context.Context) (waited bool) {
	ctx, cancel := context.WithTimeout(ctx, outagePause)
	defer cancel()
	for wait := retryPause; f.set.Readable != nil && ctx.Err() == nil && !f.set.Readable(ctx, f.partition); wait = min(2*wait, Beat) {
		waited = true
		sleep.For(ctx, wait)
	}
	return waited
}

// tryReplicas streams from one replica after the other until one has sent something. The leader comes first. Nodes that
// were silent come last.
func (f *Feed) tryReplicas(ctx context.Context, silent map[string]bool) (sent bool) {
	nodes := f.set.Leaders.Replicas(f.partition)
	slices.SortStableFunc(nodes, func(a, b string) int {
		switch {
		case silent[a] == silent[b]:
			return 0
		case silent[b]:
			return -1
		}
		return 1
	})
	for _, node := range nodes {
		if ctx.Err() != nil {
			return false
		}
		if f.streamFrom(ctx, node, silent) {
			return true
		}
	}
	return false
}

// streamFrom streams from a node, or from the leader that the node names. If that leader is silent, it streams from the
// node after all: a follower has the same events, a little later.
func (f *Feed) streamFrom(ctx context.Context, node string, silent map[string]bool) (sent bool) {
	st := f.try(ctx, node, false, silent)
	if leader := st.leader; leader != "" {
		f.set.Leaders.NoteLeader(f.partition, leader)
		if !silent[leader] {
			st = f.try(ctx, leader, false, silent)
		}
		if silent[leader] && ctx.Err() == nil {
			st = f.try(ctx, node, true, silent)
		}
	}
	return st.heard.Load() != nil
}

// try follows one stream to its end, and notes whether the source was silent then.
func (f *Feed) try(ctx context.Context, node string, anyNode bool, silent map[string]bool) *stream {
	st := &stream{feed: f, node: node, anyNode: anyNode, id: rand.Uint64(), first: make(chan struct{})}
	st.follow(ctx)
	switch {
	case st.leaderIsBack:
		clear(silent)
	case st.leader == "" && (st.heard.Load() == nil || st.silence() >= silence):
		silent[node] = true
	default:
		delete(silent, node)
	}
	return st
}

// follow receives frames until the stream ends or another node is the better source. Why it ended does not matter: the
// next attempt finds out.
func (st *stream) follow(ctx context.Context) {
	q := st.feed.request(st.id, st.anyNode)
	patience := SilenceLimit + (time.Duration(len(q.Selectors)) * waitPerSelector).Truncate(Check)
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		defer cancel()
		st.watch(ctx, patience)
	})
	wg.Go(func() {
		defer cancel()
		st.sendChanges(ctx)
	})
	_ = st.feed.set.Sources.Stream(ctx, st.node, q.Append(nil), st.receive)
}

// request asks for all that the feed's readers follow, from where the feed ends.
func (f *Feed) request(id uint64, anyNode bool) Request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Request{Partition: f.partition, ID: id, From: f.upTo, Begun: !f.heard.IsZero(), AnyNode: anyNode, Selectors: f.interests.askAll(), Modulus: f.Modulus()}
}

// receive takes one frame.
func (st *stream) receive(frame []byte) error {
	f, err := DecodeFrame(frame)
	if err != nil {
		return err
	}
	if f.Leader != "" {
		st.leader = f.Leader
		return nil // the source ends the stream
	}
	now := time.Now()
	if st.heard.Load() != nil && f.From != st.upTo && now.Sub(st.feed.renewed) >= renewPeriod {
		st.feed.renewed = now
		st.heard.Store(&now)
		return errSkipped
	}
	st.upTo = f.UpTo
	w, ok := st.feed.receive(&f, now)
	st.feed.wake(&w)
	if !ok {
		return errBadFrame
	}
	if st.heard.Swap(&now) == nil {
		close(st.first)
	}
	return nil
}

// watch returns when the stream should end. patience is for the first frame: to repeat a large request would only add
// to the load of a busy source. A source without events may have been replaced without knowing it, as on a hung disk.
func (st *stream) watch(ctx context.Context, patience time.Duration) {
	check := time.NewTicker(Check)
	defer check.Stop()
	began, leaders, partition := time.Now(), st.feed.set.Leaders, st.feed.partition
	before, _ := leaders.Leader(partition)
	for asked, position := began, st.feed.Position(); ; {
		select {
		case <-ctx.Done():
			return
		case <-check.C:
		}
		switch {
		case st.heard.Load() == nil:
			if waited := time.Since(began); waited >= patience || waited >= SilenceLimit && st.isSuperseded(ctx, before) {
				return
			}
		case st.isSilent(ctx):
			return
		case !st.anyNode && time.Since(asked) >= idleCheck:
			asked = time.Now()
			if at := st.feed.Position(); at != position {
				position = at
			} else if st.isReplaced(ctx) {
				return
			}
		case st.anyNode && time.Since(asked) >= Tick:
			asked = time.Now()
			leader, _ := leaders.AskLeader(ctx, partition, before)
			st.leaderIsBack = (leader != before || time.Since(began) >= LeaderBackoff) && leaders.Answers(ctx, partition, leader)
			if st.leaderIsBack {
				return
			}
		}
	}
}

// isReplaced reports whether the other replicas name another leader, which responds.
func (st *stream) isReplaced(ctx context.Context) bool {
	leaders, partition := st.feed.set.Leaders, st.feed.partition
	leader, known := leaders.AskLeader(ctx, partition, st.node)
	return known && leader != st.node && leaders.Answers(ctx, partition, leader)
}

// isSuperseded reports whether a node other than the source has become the leader since the request.
func (st *stream) isSuperseded(ctx context.Context, before string) bool {
	leader, known := st.feed.set.Leaders.AskLeader(ctx, st.feed.partition, st.node)
	return known && leader != st.node && leader != before
}

// silence returns for how long the source has sent nothing, after its first frame.
func (st *stream) silence() time.Duration { return time.Since(*st.heard.Load()) }

// isSilent reports whether the source has been silent for too long. It is given up sooner if another node leads by now:
// the source may be a frozen process, which looks alive to its peers.
func (st *stream) isSilent(ctx context.Context) bool {
	quiet := st.silence()
	if quiet < silence {
		return false
	}
	leader, known := st.feed.set.Leaders.AskLeader(ctx, st.feed.partition, st.node)
	return quiet >= SilenceLimit || known && leader != st.node
}

// sendChanges tells the source of changed interests until a call fails. The next stream begins with all of them.
func (st *stream) sendChanges(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-st.first: // before that, the source may not know the stream yet
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-st.feed.changed:
			if st.sendChange(ctx) != nil {
				return
			}
		}
	}
}

// sendChange tells the source of changed interests, in as many calls as that takes.
func (st *stream) sendChange(ctx context.Context) error {
	f := st.feed
	for {
		f.mu.Lock()
		c := Change{Partition: f.partition, ID: st.id}
		c.Add, c.Remove = f.interests.askMore()
		f.mu.Unlock()
		if len(c.Add)+len(c.Remove) == 0 {
			return nil
		}
		if err := f.set.Sources.Change(ctx, st.node, c.Append(nil)); err != nil {
			return err
		}
	}
}
