package node

import (
	"time"

	"github.com/pushd/pushd/cmd/pushd/telemetry"
	"github.com/pushd/pushd/raftstore"
)

// read collects the figures of all parts for the metrics.
func (n *Node) read() *telemetry.Reading {
	return &telemetry.Reading{
		Edge: n.edge.Stats(), Presence: n.presence.Stats(), Webhook: n.webhooks.Stats(), Broker: n.broker.Stats(), Store: n.store.Stats(),
		Revocations: n.catalog.Current().Revocations.Len(),
		Sources:     n.sources.Requests(),
		Cluster:     n.clusterStats(), Pusher: n.pusher.Stats(), Certificates: n.certificateTimes(time.Now()),
	}
}

// certificateTimes returns for how many seconds the certificate of the client port is valid; none without TLS.
func (n *Node) certificateTimes(now time.Time) map[string]uint64 {
	if n.door.TLS == nil {
		return nil
	}
	c, err := n.door.TLS.GetCertificate(nil)
	if err != nil || c.Leaf == nil {
		return nil
	}
	return map[string]uint64{n.cfg.TLSCertFile: uint64(max(0, c.Leaf.NotAfter.Sub(now).Seconds()))}
}

// clusterStats counts without asking other nodes.
func (n *Node) clusterStats() telemetry.Cluster {
	s := telemetry.Cluster{Nodes: map[string]uint64{"alive": 0, "dead": 0}}
	if n.ready() == nil && !n.stopping.Load() {
		s.Ready = 1
	}
	full := 0
	for _, peer := range n.gossip.Nodes() {
		s.Nodes[string(peer.State)]++
		if peer.Role != "edge" {
			full++
		}
	}
	s.MissingEvents = int64(n.groups.missingEvents())
	noteCapacity(&s, n)
	s.Partitions = len(n.catalog.Current().Partitions)
	for p := range s.Partitions {
		if _, known := n.broker.Leader(uint16(p)); !known {
			s.Leaderless++
		}
	}
	for _, r := range n.groups.all() {
		if !r.current.Load() {
			s.CatchingUp++
			if n.store.Rebuilt(r.ID()) != nil {
				s.Refilling++
			}
		}
		if r.IsLeader() {
			s.Led++
			lag, replicas := n.followers(r.Group)
			s.Lag = max(s.Lag, lag)
			if replicas < min(n.cfg.Replicas, full) {
				s.UnderReplicated++
			}
		}
	}
	return s
}

// followers returns how long the slowest follower of a group that this node leads has lacked entries, and how many
// voters are up and lack none, the leader included.
func (n *Node) followers(g *raftstore.Group) (slowest time.Duration, upToDate int) {
	for _, r := range describe(g, n.dir.NodeID, 0, true).Replicas {
		lag := time.Duration(r.LagMS) * time.Millisecond
		slowest = max(slowest, lag)
		if r.Voter && lag < lagging && n.reachable(r.Node) {
			upToDate++
		}
	}
	return slowest, upToDate
}
