package node

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Ready returns nil when the node can serve any client: it knows the cluster,
// every partition has a leader, and it is not about to stop. Otherwise it returns
// all that is missing, joined. It answers probes from outside, and learns from them.
func (n *Node) Ready() error {
	stopping := n.stopping.Load()
	n.probes.note(stopping, time.Now())
	if stopping {
		return errors.New("this node is shutting down")
	}
	return n.ready()
}

// Started returns nil once the node has been ready, and before that what is missing.
func (n *Node) Started() error {
	if n.started.Load() {
		return nil
	}
	return n.ready()
}

func (n *Node) ready() error {
	err := errors.Join(n.missing()...)
	if err == nil {
		err = n.catalogGate.check(n.catalog)
	}
	if err == nil {
		err = n.revocations.caughtUp()
	}
	if err == nil {
		n.started.Store(true)
	}
	return err
}

// missing returns what keeps the node from serving any client.
func (n *Node) missing() (list []error) {
	catalog := n.catalog.Current()
	switch {
	case n.gossip.ClusterID() == "" && n.founds():
		return []error{fmt.Errorf("this node waits %v for an existing cluster to contact it before it bootstraps a new one", n.cfg.FoundAfter)}
	case n.gossip.ClusterID() == "":
		return []error{errors.New(bootstrapWait(n.gossip))}
	case catalog.ClusterID == "":
		return []error{errors.New("the cluster's catalog is not loaded yet")}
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
		list = append(list, errors.New("this node cannot reach the quorum of any partition"))
	}
	if stale := n.groups.stale(); len(stale) > 0 {
		list = append(list, fmt.Errorf("%d replicas on this node are catching up", len(stale)))
	}
	return list
}

// reachesHalf reports whether a partition's replicas may have a quorum. Half can be one, since not all of them vote.
func (n *Node) reachesHalf(replicas []string) bool {
	return 2*len(slices.DeleteFunc(slices.Clone(replicas), n.reachable)) <= len(replicas)
}
