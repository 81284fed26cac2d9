package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	splitPattern = "split.*"
	splitTopics  = 12
	splitLatency = 4 * time.Millisecond // of the network during a split, so that a fault can strike between its steps
)

// simSplits adds splits to a history, with the traffic that they could disturb.
type simSplits struct {
	*sim
	limit   int // of the partition count
	readers []*splitReader
	struck  int // faults that began while a split was in progress
	after   int // steps since the limit was reached

	busy atomic.Bool // a split is in progress, so publishers hurry
}

// splitReader is a subscriber that has to end up with every event of its topics.
type splitReader struct {
	oracle.Reader
	selectors []string
	after     wire.Start
	last      map[string]uint64
}

func splitTopic(i int) string { return fmt.Sprint("split.", i%splitTopics) }

// startSplits starts the traffic. One subscriber keeps its cursor from before the first split until the end.
func startSplits(world *sim, seed uint64) *simSplits {
	s := &simSplits{sim: world, limit: max(4, 2*world.partitions)}
	if seed%7 == 3 {
		s.limit *= 2
	}
	s.working.Go(func() { s.pipeline(newChance(seed, 20)) })
	time.Sleep(2 * time.Second)
	for i, selectors := range [][]string{{splitPattern}, {splitPattern}, {splitPattern, splitTopic(1)}, {splitTopic(2)}, {splitTopic(3), splitTopic(4)}} {
		r := &splitReader{oracle.Reader{Ledger: s.ledger}, selectors, wire.Start{Kind: wire.StartEarliest}, map[string]uint64{}}
		if s.readers = append(s.readers, r); i == 0 {
			_ = s.read(r, s.node(0), 1, 3)
			continue
		}
		s.working.Go(func() {
			for chance := newChance(seed, 30+uint64(i)); s.tick(5*time.Millisecond) && !s.Failed(); {
				_ = s.read(r, s.node(chance.IntN(simMachines)), 1+chance.IntN(10*i), 1+chance.IntN(8))
			}
		})
	}
	return s
}

// read continues a subscriber on a node for some pages. It returns the error that ended it sooner, which a fault may cause.
func (s *simSplits) read(r *splitReader, n *simNode, pages, limit int) error {
	if n == nil {
		return nil
	}
	sub, err := n.subscribe(r.after, r.selectors)
	if err != nil {
		if protocol.CodeOf(err) != protocol.NoLeader {
			s.wrong(err)
		}
		return err
	}
	defer sub.Close()
	for ; pages > 0 && err == nil && !s.Failed(); pages-- {
		var b broker.Batch
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		b, err = sub.Next(ctx, limit)
		cancel()
		for _, item := range b.Items {
			if item.Gap != nil {
				s.wrong(fmt.Errorf("a subscriber of %v got the gap %+v", r.selectors, item.Gap))
				continue
			}
			s.wrong(r.Event(eventOf(item.Event)))
			r.last[item.Event.Topic], r.after = item.Event.Offset, wire.Start{Kind: wire.StartCursor, Cursor: item.Cursor}
		}
	}
	return err
}

// pipeline publishes runs of events on one node without waiting. Those of a topic must be stored in order. Half have no id.
func (s *simSplits) pipeline(chance *rand.Rand) {
	for next := 0; s.tick(time.Millisecond); {
		n := s.node(chance.IntN(simMachines))
		results := make([]broker.Result, 100)
		var answered sync.WaitGroup
		for i := 0; n != nil && i < len(results) && s.awaitTurn(); i++ {
			list := []protocol.Publish{newEvent(splitTopic(chance.IntN(splitTopics)), fmt.Sprint("p", next))}
			if next++; next%2 == 0 {
				list[0].Event.ID = ""
			}
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			answered.Add(1)
			n.Broker.Submit(ctx, list, func(got []broker.Result) {
				results[i] = got[0]
				results[i].ID = string(list[0].Event.Data) // the ledger knows events by their payloads
				answered.Done()
			})
			cancel()
		}
		answered.Wait()
		last := map[string]uint64{}
		for _, r := range results {
			if r.Offset == 0 {
				continue
			}
			if r.Offset <= last[r.Topic] {
				s.wrong(fmt.Errorf("pipelined event %s has offset %d of %s, ahead of an earlier one at %d", r.ID, r.Offset, r.Topic, last[r.Topic]))
			}
			last[r.Topic] = r.Offset
			s.wrong(s.ledger.Acknowledged(oracle.Event{Topic: r.Topic, ID: r.ID, Offset: r.Offset}))
		}
	}
}

// awaitTurn paces the pipeline, and returns false at the end of the work.
func (s *simSplits) awaitTurn() bool {
	for i := 0; i < 15 && !s.busy.Load(); i++ {
		time.Sleep(10 * time.Millisecond)
	}
	return s.tick(2 * time.Millisecond)
}

// begin asks for one or two doublings, and returns around the moment of a freeze. A request may be rejected, or its
// outcome unknown: the catalog decides. It returns false once a fault has followed the last split.
func (s *simSplits) begin() bool {
	n := s.node(s.up()[s.chance.IntN(len(s.up()))])
	if len(n.Catalog.Current().Partitions) == s.limit {
		s.after++
		return s.after == 1
	}
	target := min(len(n.Catalog.Current().Partitions)<<(1+s.chance.IntN(5)/4), s.limit)
	result, err := n.Control.Split(s.Context(), protocol.SplitRequest{Partitions: target})
	if s.Note("split to %d: %+v, %v", target, result, err); !n.Catalog.Current().Splitting() {
		return true
	}
	for i := range s.machines {
		s.net.Degrade(host(i), 0, splitLatency)
	}
	for range 3000 {
		if time.Sleep(time.Millisecond); s.isFrozen() {
			break
		}
	}
	s.busy.Store(true)
	time.AfterFunc(300*time.Millisecond, func() { s.busy.Store(false) })
	if s.pause(15 * splitLatency); n.Catalog.Current().Splitting() {
		s.struck++
	}
	return true
}

func (s *simSplits) isFrozen() bool {
	for _, i := range s.up() {
		for p := range s.node(i).probe().Replicas() {
			if parent, ok := s.node(i).Broker.Splitter(p); ok && parent.Frozen() {
				return true
			}
		}
	}
	return false
}

// wantEverythingRead resumes each subscriber once more, after the work has stopped.
func (s *simSplits) wantEverythingRead() {
	for i, r := range s.readers {
		at := s.up()[i%len(s.up())]
		ended := s.read(r, s.node(at), 1000, 1000)
		for t := range splitTopics {
			topic := splitTopic(t)
			if want := s.ledger.Last(topic); r.last[topic] < want && (r.selectors[0] == splitPattern || slices.Contains(r.selectors, topic)) {
				s.wrong(fmt.Errorf("subscriber %d of %v stopped at offset %d of %s, want %d; its last read on %s ended with: %v", i, r.selectors, r.last[topic], topic, want, s.name(at), ended))
			}
		}
	}
}
