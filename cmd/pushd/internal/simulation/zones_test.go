package simulation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func (s *sim) statusSays(node int, text string) bool {
	h := s.node(node).Status(s.Context()).Health
	return strings.Contains(strings.Join(slices.Concat(h.Problems, h.Warnings), "\n"), text)
}

func TestVotesAndReplicasFollowNewZones(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const zones = "aaabcbc"
		s.machines, s.partitions = make([]simMachine, len(zones)), 2
		s.adjust = func(c *Config) { c.Zone = string(zones[c.NodeName[1]-'1']) }
		s.found()
		if s.statusSays(0, "zone") {
			t.Error("the status warns of the only zone")
		}
		for i, want := range []string{"the catalog and partitions 0, 1", "partitions 0, 1", "partitions 0, 1", "partitions 0, 1"} {
			s.start(simFounders + i)
			time.Sleep(8 * time.Second)
			if !s.statusSays(0, "the loss of zone a would end the quorum of "+want) {
				t.Errorf("zones %s: got %+v, want a warning about %s", zones[:simFounders+i+1], s.node(0).Status(t.Context()).Health, want)
			}
		}
		_, err := s.node(0).Change(t.Context(), protocol.ClusterChange{Kind: protocol.Rebalance})
		s.wrong(err)
		s.within(time.Minute, "no critical zone", func() bool { return !s.statusSays(0, "zone") })
		for i := range simFounders {
			s.Crash(i)
		}
		s.wrong(s.node(3).Policies.Put(t.Context(), protocol.Policy{Pattern: "a", MaxEvents: 1}))
		fillSplitTopics(s, 1)
	})
}
