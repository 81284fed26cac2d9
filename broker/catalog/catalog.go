package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Catalog is the data that all nodes of a cluster agree on. It never changes: a change makes a new one.
type Catalog struct {
	ClusterID  string            `json:"ClusterID"`           // "" until the cluster is founded
	CursorKey  []byte            `json:"CursorKey,omitempty"` // secret key that signs cursors
	Origins    bool              `json:"Origins,omitempty"`   // cursors name the cluster that issued them
	Protocol   uint8             `json:"Protocol,omitempty"`  // the peer protocol version of the last [Upgrade]
	Partitions [][]string        `json:"Partitions"`
	Nodes      map[string]Node   `json:"Nodes"`             // by id
	Policies   []protocol.Policy `json:"Policies"`          // most specific first
	Removed    []string          `json:"Removed,omitempty"` // ids that never come back, oldest first
	Webhooks   []*Webhook        `json:"Webhooks"`          // by id; includes consumers
	WebhookKey string            `json:"WebhookKey"`        // fingerprint of the key that seals their secrets; "" before the first

	Splits  []Split `json:"Splits,omitempty"`  // of the partitions added since bootstrap, in order
	SplitTo int     `json:"SplitTo,omitempty"` // the partition count that was last requested; 0: none was
	Spread  int     `json:"Spread,omitempty"`  // the last such count whose replicas were spread over the nodes

	Revocations *Revocations `json:"Revocations,omitempty"` // nil until the first one

	lookup *policyTrie // nil, or stale, in a catalog whose Policies were set from outside
	index  uint64      // of the log entry that produced this version; 0 after a snapshot
}

// Node is a registered node.
type Node struct {
	Name    string `json:"Name"`
	Zone    string `json:"Zone"`
	Role    string `json:"Role"`
	Leaving bool   `json:"Leaving,omitempty"` // the node is being drained: its replicas move to other nodes, then it is removed
}

// Salt returns what cursors are signed with. It stays the same when the cluster is recovered.
func (c *Catalog) Salt() wire.Salt {
	origin, _ := wire.Recoveries(c.ClusterID)
	salt := wire.NewSalt(origin + string(c.CursorKey))
	if c.Origins {
		return salt.WithOrigin()
	}
	return salt
}

// PartitionOf returns the partition that a topic is in.
func (c *Catalog) PartitionOf(topic string) uint16 {
	return c.Routing().PartitionOf(topic)
}

func (c *Catalog) clone() *Catalog {
	copied := *c
	copied.Partitions, copied.Nodes = slices.Clone(c.Partitions), maps.Clone(c.Nodes)
	return &copied
}

func (c *Catalog) create(e *CreateCluster) error {
	if c.ClusterID != "" {
		return fmt.Errorf("cluster %s already exists", c.ClusterID)
	}
	c.ClusterID, c.CursorKey, c.Origins, c.Protocol = e.ClusterID, e.CursorKey, e.Origins, e.Protocol
	for range e.Partitions {
		c.Partitions = append(c.Partitions, []string{e.Node.ID})
	}
	return c.putNode(e.Node)
}

func (c *Catalog) putNode(n PutNode) error {
	for id, other := range c.Nodes {
		if other.Name == n.Name && id != n.ID {
			return fmt.Errorf("the node name %s is taken by node %s", n.Name, id)
		}
	}
	before, known := c.Nodes[n.ID]
	switch {
	case slices.Contains(c.Removed, n.ID):
		return fmt.Errorf("node %s was removed permanently", n.ID)
	case !known && len(c.Nodes) >= maxNodes:
		return fmt.Errorf("the limit of %d nodes is reached", maxNodes)
	}
	c.Nodes[n.ID] = Node{n.Name, n.Zone, n.Role, before.Leaving}
	return nil
}

func (c *Catalog) leaveNode(id string) error {
	n, ok := c.Nodes[id]
	if !ok {
		return fmt.Errorf("there is no node %s", id)
	}
	n.Leaving = true
	c.Nodes[id] = n
	return nil
}

func (c *Catalog) removeNode(n RemoveNode) error {
	id := n.ID
	for p, replicas := range c.Partitions {
		if slices.Contains(replicas, id) {
			return fmt.Errorf("node %s still has a replica of partition %d", id, p)
		}
	}
	if _, ok := c.Nodes[id]; !ok {
		return nil
	}
	delete(c.Nodes, id)
	if !n.MayReturn {
		c.noteRemoved(id)
	}
	return nil
}

// noteRemoved adds a node to the list of those that may never join again.
func (c *Catalog) noteRemoved(id string) {
	newest := c.Removed[max(0, len(c.Removed)+1-maxRemoved):]
	c.Removed = append(slices.Clone(newest), id)
}

func (c *Catalog) recover(r Recover) error {
	if len(r.Partitions) != len(c.Partitions) || len(r.Survivors) == 0 {
		return fmt.Errorf("a recovery of %d partitions by %d nodes does not fit %d partitions", len(r.Partitions), len(r.Survivors), len(c.Partitions))
	}
	c.ClusterID, c.Partitions = r.ClusterID, r.Partitions
	for _, id := range slices.Sorted(maps.Keys(c.Nodes)) { // in the same order at every replica
		if n := c.Nodes[id]; slices.Contains(r.Survivors, id) {
			n.Leaving = false
			c.Nodes[id] = n
			continue
		}
		delete(c.Nodes, id)
		c.noteRemoved(id)
	}
	return nil
}
