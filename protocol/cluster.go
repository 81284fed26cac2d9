package protocol

// ChangeKind names a change of the cluster.
type ChangeKind string

// The kinds of changes.
const (
	RemoveNode      ChangeKind = "remove_node" // removes Node for good, after its replicas have moved; those of a dead node are replaced
	TransferLeader  ChangeKind = "transfer"    // makes To, which has a replica, the leader of Partition
	MoveReplica     ChangeKind = "move"        // moves the replica of Partition from From to To
	Rebalance       ChangeKind = "rebalance"   // spreads replicas and leaders evenly
	LeaveCluster    ChangeKind = "leave"       // removes the node that gets the request
	RepairPartition ChangeKind = "repair"      // rebuilds the replicas of Partition that lack events from the most complete one
)

// ClusterChange is a change of the cluster: the body of POST /v1/cluster/…. Nodes are
// given by name or id.
type ClusterChange struct {
	Kind      ChangeKind `json:"kind,omitempty"`
	Node      string     `json:"node,omitempty"`
	Partition uint16     `json:"partition,omitempty"`
	From      string     `json:"from,omitempty"`
	To        string     `json:"to,omitempty"`
	Force     bool       `json:"force,omitempty"` // removes a node only if it is dead, without waiting for anything; repairs even if that discards events
}

// ClusterChanged says what the cluster has decided to do after a [ClusterChange].
// [ClusterStatus] shows how far it is.
type ClusterChanged struct {
	Detail     string            `json:"detail"`
	Partitions []PartitionTarget `json:"partitions"` // those that will have other replicas or another leader

	Node string `json:"node,omitempty"` // after [LeaveCluster], the node's name; it reports its own state as left before it exits
}

// PartitionTarget says where a partition will be. The first node will lead it.
type PartitionTarget struct {
	ID       uint16   `json:"id"`
	Replicas []string `json:"replicas"` // node names
}
