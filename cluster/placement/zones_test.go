package placement

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// zonedCluster follows placement through changes of membership.
type zonedCluster struct {
	nodes    []Candidate
	gone     map[string]bool
	parts    []PartitionView
	votes    map[string]bool
	replicas int
}

func (c *zonedCluster) join(zone string) {
	c.nodes = append(c.nodes, Candidate{ID: fmt.Sprint(len(c.nodes)*7%31, zone, len(c.nodes)), Zone: zone, Alive: true})
}

func (c *zonedCluster) apply(changed []PartitionView) bool {
	for _, part := range changed {
		c.parts[part.ID] = part
	}
	return len(changed) > 0
}

func (c *zonedCluster) place() bool { return c.apply(Place(c.nodes, c.parts, c.gone, c.replicas)) }

func (c *zonedCluster) vote() {
	members, voters := Catalog(c.nodes, c.votes, c.gone)
	c.votes = map[string]bool{}
	for i, id := range members {
		c.votes[id] = i < voters
	}
}

// canSpread reports whether so many replicas fit on the nodes with less than half of them in each zone.
func (c *zonedCluster) canSpread(replicas int) bool {
	room, inZone := 0, map[string]int{}
	for _, n := range c.nodes {
		if !c.gone[n.ID] && 2*(inZone[n.Zone]+1) < replicas {
			inZone[n.Zone]++
			room++
		}
	}
	return room >= replicas
}

func (c *zonedCluster) survivesAnyZone(votes func(id string) bool) bool {
	all, inZone := 0, map[string]int{}
	for _, n := range c.nodes {
		if votes(n.ID) {
			inZone[n.Zone]++
			all++
		}
	}
	return 2*slices.Max(slices.Collect(maps.Values(inZone))) < all
}

func (c *zonedCluster) partitionsSurvive() bool {
	return !slices.ContainsFunc(c.parts, func(part PartitionView) bool {
		return !c.survivesAnyZone(func(id string) bool { return slices.Contains(part.Replicas, id) })
	})
}

// Wherever the nodes allow it, the catalog survives the loss of any zone. So do partitions, from their first rebalance on.
func TestZonesHoldThroughAnyChangeOfMembership(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &zonedCluster{gone: map[string]bool{}, replicas: rapid.SampledFrom([]int{3, 5}).Draw(t, "replicas")}
		zones := rapid.SampledFrom([]string{"a", "b", "c", "d"}[:rapid.IntRange(3, 4).Draw(t, "zones")])
		c.join("a")
		for id := range rapid.Uint16Range(1, 12).Draw(t, "partitions") {
			c.parts = append(c.parts, PartitionView{ID: id, Replicas: []string{c.nodes[0].ID}})
		}
		spread := false
		for range 30 {
			switch rapid.SampledFrom([]string{"join", "join", "lose", "rebalance"}).Draw(t, "change") {
			case "join":
				c.join(zones.Draw(t, "zone"))
			case "lose":
				for range min(rapid.IntRange(1, 2).Draw(t, "nodes"), len(c.nodes)-len(c.gone)-1) {
					n := &c.nodes[rapid.IntRange(0, len(c.nodes)-1).Draw(t, "node")]
					c.gone[n.ID], n.Alive = true, rapid.Bool().Draw(t, "leaves")
				}
				if c.place() && rapid.Bool().Draw(t, "rebalance meanwhile") {
					c.apply(Rebalance(c.nodes, c.parts, c.gone))
				}
			default:
				c.apply(Rebalance(c.nodes, c.parts, c.gone))
				spread = true
			}
			for c.place() {
			}
			if spread = spread && c.canSpread(c.replicas); spread && !c.partitionsSurvive() {
				t.Fatalf("partitions %v need one zone of %v without %v", c.parts, c.nodes, c.gone)
			}
			c.vote()
			if c.canSpread(3) && !c.survivesAnyZone(func(id string) bool { return c.votes[id] }) {
				t.Fatalf("votes %v need one zone of %v without %v", c.votes, c.nodes, c.gone)
			}
			before := c.votes
			if c.vote(); !maps.Equal(before, c.votes) {
				t.Fatalf("votes keep moving: %v, then %v", before, c.votes)
			}
		}
	})
}
