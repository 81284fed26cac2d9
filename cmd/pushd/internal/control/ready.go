package control

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/health"
)

var (
	errCutOff     = errors.New("this node cannot reach the quorum of any partition")
	errClosedPort = errors.New("other nodes cannot call this node at its peer address; " + checkThePath)
)

// readiness is what [Controller.Serving] remembers.
type readiness struct {
	started    atomic.Bool               // the node has been ready, with all the replicas that it started for
	leaderless atomic.Pointer[time.Time] // since when none of its replicas has known a leader
}

// Serving is [Controller.Ready] for a node that starts. After that it returns an error only if the node is cut off, or its
// disk alone is stalled. A replica that catches up or a partition without a leader is no reason, since no other node would
// serve those clients better.
func (n *Controller) Serving() error {
	if n.readiness.started.Load() {
		if n.stalls.fails.Load() {
			return errStalledDisk
		}
		return n.cutOff()
	}
	complete := !n.awaitsReplicas() // first, so that Ready sees those replicas
	err := n.Ready()
	if err == nil && complete {
		n.readiness.started.Store(true)
	}
	return err
}

// awaitsReplicas reports whether this node has a new disk, and the catalog has yet to give it the replicas of the old one.
func (n *Controller) awaitsReplicas() bool {
	catalog := n.catalog.Current()
	_, listed := catalog.Nodes[n.dir.NodeID]
	return !listed || slices.ContainsFunc(slices.Concat(catalog.Partitions...), func(id string) bool {
		name, _, _ := strings.Cut(catalog.Nodes[id].Name, formerMark)
		return id != n.dir.NodeID && name == n.cfg.NodeName
	})
}

// cutOff returns an error if the node reaches no partition, or no leader reaches it. An election is given time. So is
// gossip while the catalog's leader is heard: a node that returns from a cut briefly tells everyone that the others are dead.
func (n *Controller) cutOff() error {
	_, led := n.catalogGroup().Leader()
	if !led && n.HasClosedPort(n.dir.NodeID) {
		return errClosedPort
	}
	hung := n.store().Stall().Sync > failingSync // a replica that waits for its disk never forgets its leader
	remote, electing := false, false
	for p, replicas := range n.catalog.Current().Partitions {
		if r, open := n.groups.get(uint16(p)); !open {
			remote = remote || n.reachesHalf(replicas)
		} else if leader, known := r.Leader(); known && n.reach.failures(n.dir.NodeID, leader) < reportAfter && (!hung || n.reachesHalf(replicas)) {
			n.readiness.leaderless.Store(nil)
			return nil
		} else {
			electing = electing || n.reachesHalf(replicas)
		}
	}
	if remote && !electing { // replicas that cannot elect among nodes that gossip reaches point to the peer port
		n.readiness.leaderless.Store(nil)
		return nil
	}
	n.readiness.leaderless.CompareAndSwap(nil, new(time.Now()))
	if since := n.readiness.leaderless.Load(); (electing || led) && (since == nil || time.Since(*since) < n.electionWait() || n.stalls.blocksElections()) {
		return nil
	}
	return cmp.Or(errors.Join(n.missing()...), errCutOff)
}

// electionWait is how long this node may know no leader. Its requests are forwarded meanwhile, but its replicas learn of
// a new leader only after they have stored their entries, their term and their vote.
func (n *Controller) electionWait() time.Duration {
	const syncs = 8
	return health.ElectionWait + syncs*min(n.store().Stall().Sync, failingSync) // a sync that hangs grows without end
}

// Ready returns nil if the catalog and the partitions can serve any client, and otherwise all that is missing, joined.
func (n *Controller) Ready() error {
	if err := errors.Join(n.missing()...); err != nil {
		return err
	}
	return n.catalogGate.check(n.catalog)
}

// missing returns what keeps a member of a cluster from serving any client.
func (n *Controller) missing() (list []error) {
	if n.opener.isWaiting() {
		return []error{errors.New("this node's data is damaged, and it waits for other nodes to lead its groups; its log names the file")}
	}
	if err := n.time.missing(); err != nil {
		list = append(list, err)
	}
	catalog := n.catalog.Current()
	if catalog.ClusterID == "" {
		return append(list, errors.New("the cluster's catalog is not loaded yet"))
	}
	for p, replicas := range catalog.Partitions {
		if _, open := n.groups.get(uint16(p)); !open && slices.Contains(replicas, n.dir.NodeID) {
			list = append(list, fmt.Errorf("partition %d is not open yet", p))
		}
		if _, known := n.broker.Leader(uint16(p)); !known {
			list = append(list, fmt.Errorf("partition %d has no leader", p))
		}
	}
	if len(n.groups.ids()) == 0 && !slices.ContainsFunc(catalog.Partitions, n.reachesHalf) { // it has no log that would miss a leader
		list = append(list, errCutOff)
	}
	if stale := n.groups.stale(); len(stale) > 0 {
		list = append(list, fmt.Errorf("%d replicas on this node are catching up", len(stale)))
	}
	return list
}

// reachesHalf reports whether a partition's replicas may have a quorum. Half can be one, since not all of them vote.
func (n *Controller) reachesHalf(replicas []string) bool {
	return 2*len(slices.DeleteFunc(slices.Clone(replicas), n.responds)) <= len(replicas)
}
