package control

import (
	"time"

	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

// Stats are the cluster metrics of one node. They convert to telemetry.Cluster; the process sets Ready.
type Stats struct {
	Ready           int               // 1 if it can serve any client, else 0
	Nodes           map[string]uint64 // by state
	Partitions      int               // of the cluster
	Leaderless      int               // of them, as far as this node knows
	Led             int               // by this node
	MissingEvents   int64             // retained events that this node's replicas lack
	StoredBytes     int64             // of this node's event segments
	SplitTarget     int               // the partition count of an unfinished split
	MovesLeft       int               // replica moves of that split
	UnderReplicated int               // of those that this node leads
	CatchingUp      int               // replicas of this node
	Refilling       uint64            // of those, replicas whose data was damaged
	Lag             time.Duration     // of the slowest follower of this node

	CatalogLeaderless int               // 1 if this node knows no leader of the catalog that it can call, else 0
	Unreachable       map[string]uint64 // 1 for the name of each live node that this one cannot call
	DiskStalled       int               // 1 if this node's syncs have hung or been slow for several seconds, else 0
}

// StoreStats returns the metrics of the Raft store. A stand-in reports the free space of the real disk.
func (n *Controller) StoreStats() raftstore.Stats {
	stats := n.store().Stats()
	if n.opener.isWaiting() {
		stats.Free, _, _ = disk.OS{}.Space(n.dir.Path) // 0 if unknown
		stats.MinFree = 0
	}
	return stats
}

// Stats counts without asking other nodes.
func (n *Controller) Stats() Stats {
	s := Stats{Nodes: map[string]uint64{"alive": 0, "dead": 0}}
	full := 0
	for _, peer := range n.gossip.Nodes() {
		s.Nodes[string(peer.State)]++
		if peer.Role != "edge" {
			full++
		}
	}
	s.MissingEvents = int64(n.groups.missingEvents())
	if isReported(n.store().Stall()) {
		s.DiskStalled = 1
	}
	noteCapacity(&s, n)
	noteAvailability(&s, n)
	for _, r := range n.groups.all() {
		if !r.current.Load() {
			s.CatchingUp++
			if n.store().Rebuilt(r.ID()) != nil {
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
func (n *Controller) followers(g *raftstore.Group) (slowest time.Duration, upToDate int) {
	for _, r := range describe(g, n.dir.NodeID, 0, true).Replicas {
		lag := time.Duration(r.LagMS) * time.Millisecond
		slowest = max(slowest, lag)
		if r.Voter && lag < lagging && n.reachable(r.Node) {
			upToDate++
		}
	}
	return slowest, upToDate
}

// noteAvailability adds the leaders and the nodes that this node cannot call to its metrics.
func noteAvailability(s *Stats, n *Controller) {
	isLed := func(g *raftstore.Group) bool {
		leader, known := g.Leader()
		return known && n.responds(leader)
	}
	for p, replicas := range n.catalog.Current().Partitions {
		s.Partitions++
		// Without a replica, a node only guesses the leader.
		if r, open := n.groups.get(uint16(p)); open && !isLed(r.Group) || !open && !n.reachesHalf(replicas) {
			s.Leaderless++
		}
	}
	if !isLed(n.catalogGroup()) {
		s.CatalogLeaderless = 1
	}
	s.Unreachable = map[string]uint64{}
	for id := range n.reach.failing(reportAfter) {
		s.Unreachable[n.nodeName(id)] = 1
	}
}

// noteCapacity adds this node's stored bytes and the progress of a split to its metrics.
func noteCapacity(s *Stats, n *Controller) {
	for _, p := range n.groups.ids() {
		s.StoredBytes += n.broker.Storage(p).Bytes
	}
	current := n.catalog.Current()
	if current.SplitUnfinished() {
		s.SplitTarget = current.SplitTo
	}
	if current.Spreading() {
		s.MovesLeft = len(layoutOf(n.catalogLeader, current, nil).moves())
	}
}
