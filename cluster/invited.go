package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Members keep contacting the addresses of nodes that are down, and another cluster's node may have such an address by now.
// So an empty node with seeds takes a cluster's id only from a seed, or from a cluster that knows it by name and address.
//
// The callbacks cannot tell who began an exchange. They therefore refuse every id, and [Cluster.exchange] finds the refused
// one in the error of its own call.

// errUninvited precedes the quoted id of a cluster that this node has no reason to join yet.
var errUninvited = errors.New("no seed has confirmed cluster")

// exchange exchanges the whole state with one address. An empty node joins the cluster of a seed.
func (c *Cluster) exchange(addr string, seed bool) error {
	if seed {
		c.askingSeeds.Add(1)
		defer c.askingSeeds.Add(-1)
	}
	_, err := c.list.Join([]string{addr})
	if err == nil || !seed {
		return err
	}
	var id string
	_, quoted, _ := strings.Cut(err.Error(), errUninvited.Error())
	if _, malformed := fmt.Sscanf(quoted, "%q", &id); malformed != nil {
		return err
	}
	c.mu.Lock()
	if c.self.ClusterID == "" {
		c.self.ClusterID = id
	}
	c.mu.Unlock()
	_, err = c.list.Join([]string{addr})
	return err
}

// noteUninvited has the seeds asked at once, when a cluster is first heard of. Callbacks call this.
func (c *Cluster) noteUninvited(n Node) {
	c.mu.Lock()
	first := c.uninvited != n.ClusterID
	c.uninvited, c.stranger = n.ClusterID, n.GossipAddr
	c.mu.Unlock()
	if first {
		c.events.push(event{eventUninvited, n})
	}
}

// confirmCluster asks the seeds, and warns if none of them belongs to the cluster of a node.
func (c *Cluster) confirmCluster(ctx context.Context, n Node) {
	if c.ClusterID() == "" {
		c.join(ctx)
	}
	if c.ClusterID() != n.ClusterID && ctx.Err() == nil {
		c.log.Warn("ignoring a cluster that no node of --join belongs to; use one cluster key per cluster", "cluster", n.ClusterID, "member", n.GossipAddr)
	}
}
