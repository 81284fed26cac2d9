package cluster

import (
	"errors"
	"fmt"
)

// ErrTooFarApart says that two nodes have no version of the protocol in common.
var ErrTooFarApart = errors.New("the nodes' versions are too far apart")

// checkProtocol refuses a node that has no protocol version in common with some
// member, so that no two members are unable to talk. If the other node was here
// first, this node stops.
func (c *Cluster) checkProtocol(n Node) error {
	other, ok := c.misunderstood(n)
	if ok {
		return nil
	}
	err := fmt.Errorf("%w: %s runs pushd %s, which speaks protocol %v, and %s runs pushd %s, which speaks protocol %v; upgrade through an intermediate release",
		ErrTooFarApart, n.Name, n.Version, n.Protocols, other.Name, other.Version, other.Protocols)
	if other.ID == c.options.ID && c.options.Protocols.Understands(n.Protocols) { // it is below the floor, whoever was first
		err = fmt.Errorf("%w: %s runs pushd %s, which cannot read this cluster's data; upgrade it", ErrTooFarApart, n.Name, n.Version)
	} else if other.ID == c.options.ID && c.newcomer(n) {
		c.fail(err)
		return err
	}
	c.mu.Lock()
	again := c.turnedDown == err.Error()
	c.turnedDown = err.Error()
	c.mu.Unlock()
	if !again {
		c.log.Warn("node refused", "node", n.Name, "addr", n.GossipAddr, "err", err)
	}
	return err
}

// misunderstood returns a living member without a version in common with n. It
// checks this node first.
func (c *Cluster) misunderstood(n Node) (other Node, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.self.Protocols.Understands(n.Protocols) {
		return c.self, false
	}
	for _, member := range c.nodes {
		if member.ID != n.ID && member.State.Alive() && !member.Protocols.Understands(n.Protocols) {
			return member, false
		}
	}
	return Node{}, true
}

// speak switches to the newest version that all nodes understand. A newcomer
// does not know all members yet, so it speaks no newer version than the others
// do, or than it did at its start.
func (c *Cluster) speak() {
	c.mu.Lock()
	before := c.self
	p := c.self.Protocols
	newest, kept := c.spoken, p.Min
	if c.self.settled {
		newest, kept = p.Max, p.Speaks // another node's ceiling may be stale, so it only prevents a rise
	}
	for _, n := range c.nodes {
		if n.settled {
			newest = max(newest, n.Protocols.Speaks)
		}
	}
	for _, n := range c.nodes {
		if n.State.Alive() && n.ceiling != 0 {
			newest = min(newest, max(kept, n.ceiling))
		}
	}
	ceiling := c.ceilingLocked()
	p.Speaks = max(p.Min, min(newest, ceiling))
	c.self.Protocols, c.self.ceiling = p, ceiling
	c.mu.Unlock()
	if p != before.Protocols {
		c.log.Info("protocol between nodes changed", "from", before.Protocols.Speaks, "to", p.Speaks)
	}
	if p != before.Protocols || ceiling != before.ceiling {
		c.announce(noWait)
	}
}

// ceilingLocked returns the newest version that all nodes understand, including those that are gone and may return,
// and those known only from before the start. It ignores their ceilings, or two nodes would hold each other down.
func (c *Cluster) ceilingLocked() uint8 {
	newest := c.self.Protocols.Max
	for _, n := range c.nodes {
		newest = min(newest, n.Protocols.Max)
	}
	for id, n := range c.known {
		if _, seen := c.nodes[id]; !seen && !c.nameHeld(n.Name) { // else it has a successor
			newest = min(newest, n.newestProtocol())
		}
	}
	return newest
}

// spokenBefore returns the newest version that this node and all that it knew last
// understand.
func (c *Cluster) spokenBefore() uint8 {
	if len(c.known) == 0 {
		return c.self.Protocols.Min
	}
	return max(c.ceilingLocked(), c.self.Protocols.Min)
}
