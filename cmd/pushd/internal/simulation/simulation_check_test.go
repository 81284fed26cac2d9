package simulation

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol/wire"
	"github.com/pushd/pushd/raftstore"
)

// referee looks at all groups of all nodes all the while.
type referee struct {
	settled atomic.Bool          // every group has had its voters: from now on they are not to become fewer
	led     map[[2]uint64]string // group and term: who led it; watch's own
	told    bool                 // of too few voters; watch's own
}

func (s *sim) watch() {
	for s.tick(25 * time.Millisecond) {
		for i := range s.machines {
			n := s.node(i)
			if n == nil {
				continue
			}
			s.judge(n, n.probe().CatalogGroup())
			for _, r := range n.probe().Replicas() {
				s.judge(n, r.Group)
			}
		}
	}
}

// judge finds two leaders of one term, and leaders whose groups have too few voters.
// Followers may know an older configuration.
func (s *sim) judge(n *simNode, g *raftstore.Group) {
	r := &s.referee
	term := g.Term()
	if !g.IsLeader() || g.Term() != term {
		return
	}
	key := [2]uint64{uint64(g.ID()), term}
	if other, known := r.led[key]; known && other != n.Dir.NodeID {
		s.wrong(fmt.Errorf("group %d was led by %s and by %s in term %d", g.ID(), other, n.Dir.NodeID, term))
	}
	if r.led[key] == "" {
		r.led[key] = n.Dir.NodeID
		s.Note("%s leads group %d", n.Config.NodeName, g.ID())
	}
	voters := 0
	for _, replica := range g.Replicas() {
		if replica.Voter {
			voters++
		}
	}
	want := simFounders
	for id, entry := range n.Catalog.Current().Nodes {
		if entry.Leaving && !n.probe().Reachable(id) {
			want = simFounders - 1 // its successor gets a vote after it has lost its own
		}
	}
	if r.settled.Load() && voters < want && !r.told {
		r.told = true
		s.wrong(fmt.Errorf("group %d has %d voters, want %d or more: %+v", g.ID(), voters, want, g.Replicas()))
	}
}

// oneMap reports whether all nodes know the same catalog, and see exactly its members.
func (s *sim) oneMap() bool {
	up := s.up()
	want := s.node(up[0]).Catalog.Current()
	ids := slices.Sorted(maps.Keys(want.Nodes))
	for _, i := range up {
		n := s.node(i)
		var alive []string
		for _, peer := range n.Gossip.Nodes() {
			if peer.State.Alive() {
				alive = append(alive, peer.ID)
			}
		}
		slices.Sort(alive)
		got := n.Catalog.Current()
		if !slices.Equal(alive, ids) || !reflect.DeepEqual(got.Partitions, want.Partitions) || !reflect.DeepEqual(got.Nodes, want.Nodes) {
			return false
		}
	}
	return true
}

// level reports whether all replicas of each partition have come equally far.
func (s *sim) level() bool {
	positions := map[uint16]uint64{}
	for _, i := range s.up() {
		n := s.node(i)
		for p := range n.probe().Replicas() {
			at := n.Broker.Position(p)
			if other, known := positions[p]; known && other != at {
				return false
			}
			positions[p] = at
		}
	}
	return true
}

// wantAll reads all topics at each node: everything that was acknowledged, at its
// place, once. The webhook must have delivered everything, too.
func (s *sim) wantAll() {
	s.Helper()
	s.within(time.Minute, "everything at all replicas", s.level)
	for _, i := range s.up() {
		have := s.readAll(i)
		for _, err := range s.ledger.Missing(have, keptOf) {
			s.wrong(fmt.Errorf("%s: %w", s.name(i), err))
		}
		if i == s.up()[0] {
			s.wrong(s.register.Check(have[casTopic]))
		}
	}
	s.within(2*time.Minute, "everything delivered by the webhook", func() bool { return s.endpoint.Last(simTopic) == s.ledger.Last(simTopic) })
}

func (s *sim) readAll(i int) map[string][]oracle.Event {
	sub, err := s.node(i).subscribe(wire.Start{Kind: wire.StartEarliest}, append([]string{splitPattern}, allTopics...))
	if err != nil {
		s.Fatal(err)
	}
	defer sub.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	have := map[string][]oracle.Event{}
	for {
		b, err := sub.Next(ctx, 1000)
		if err != nil {
			if ctx.Err() == nil {
				s.wrong(fmt.Errorf("%s: a reader from the earliest event got %w", s.name(i), err))
			}
			return have
		}
		for _, item := range b.Items {
			if item.Gap != nil {
				s.wrong(fmt.Errorf("%s: a reader from the earliest event got %+v", s.name(i), item.Gap))
				continue
			}
			have[item.Event.Topic] = append(have[item.Event.Topic], eventOf(item.Event))
		}
	}
}
