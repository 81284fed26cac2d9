package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"

	"github.com/pushd/pushd/protocol/wire"
)

// A cluster that lost its quorum and was recovered has another id than before.
// Nodes that were given up still have the old id. What they hold may contradict
// events that the cluster has acknowledged since.

// errFromBefore says that the other node was given up in a recovery.
var errFromBefore = errors.New("the other node was abandoned when the cluster was recovered")

// recovered explains the relation of two ids of one recovered cluster. It
// returns nil if the ids are of different clusters.
func recovered(own string, other Node) error {
	mine, ours := wire.Recoveries(own)
	its, theirs := wire.Recoveries(other.ClusterID)
	switch {
	case mine != its:
		return nil
	case ours < theirs:
		return fmt.Errorf("%w: its cluster %s lost the quorum of its nodes and was recovered without it, as cluster %s, which cannot use this node's data. "+
			"Move its --data-dir away and rejoin: pushctl agent join %s", ErrGivenUp, own, other.ClusterID, other.GossipAddr)
	case ours > theirs:
		return fmt.Errorf("%w: node %s at %s still has the data of cluster %s, which was recovered as %s; stop it, move its --data-dir away, and rejoin it",
			errFromBefore, other.Name, other.GossipAddr, other.ClusterID, own)
	}
	return fmt.Errorf("%w: cluster %s was recovered twice, each time without the other's nodes: as %s with this node, and as %s with node %s at %s. Only one of the two may continue: "+
		"stop the nodes of the other, move their --data-dirs away, and rejoin them", ErrOtherCluster, mine, own, other.ClusterID, other.Name, other.GossipAddr)
}

// checkCopy applies the rule for copies of a data directory if this node is recovered, and the former cluster has it alive at
// another address, as in a rehearsal. memberlist reports no conflict in a merge that is refused. Callbacks call this.
func (c *Cluster) checkCopy(peers []*memberlist.Node) error {
	self := c.Self()
	for _, p := range peers {
		if p.Name != self.ID || p.State != memberlist.StateAlive || p.Address() == self.GossipAddr {
			continue
		}
		if n, err := fromMemberlist(p); err == nil && errors.Is(recovered(self.ClusterID, n), errFromBefore) && c.newcomer(n) {
			c.events.push(event{eventConflict, n})
			return ErrTwice
		}
	}
	return nil
}

// noteRecovered stops this node if the cluster gave it up, unless it is serving
// together with others. The remaining node logs it once. Callbacks call this.
func (c *Cluster) noteRecovered(n Node, refusal error) {
	givenUp := errors.Is(refusal, ErrGivenUp)
	if !givenUp && !errors.Is(refusal, errFromBefore) {
		return
	}
	if original, ok := c.Node(n.ID); givenUp && ok && original.State.Alive() && original.GossipAddr != n.GossipAddr {
		return // n is a copy of a running member, and exits
	}
	if givenUp {
		c.seeds.noteForeign(n)
	}
	c.mu.Lock()
	serves := c.self.settled && !c.sawOther.IsZero()
	again := c.turnedDown == refusal.Error()
	c.turnedDown = refusal.Error()
	c.mu.Unlock()
	switch {
	case givenUp && !serves:
		c.fail(refusal)
	case !again:
		c.log.Error("node refused", "node", n.Name, "addr", n.GossipAddr, "err", refusal)
	}
}
