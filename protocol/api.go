package protocol

import "time"

// ClusterStatus describes a cluster: the answer to GET /v1/cluster.
type ClusterStatus struct {
	ClusterID  string            `json:"cluster_id"`
	Nodes      []NodeStatus      `json:"nodes"`
	Partitions []PartitionStatus `json:"partitions"`
	Meta       MetaStatus        `json:"meta"`
	Replicas   int               `json:"replicas"` // nodes that are to keep each partition

	Splitting     bool   `json:"splitting,omitempty"`      // partitions are being added
	SplitTo       int    `json:"split_to,omitempty"`       // while splitting, the requested partition count
	Spreading     bool   `json:"spreading,omitempty"`      // after splitting, replicas and leaders are being spread over the nodes
	MovesLeft     int    `json:"moves_left,omitempty"`     // while spreading, the replica moves that have not started
	SplitProgress string `json:"split_progress,omitempty"` // in both phases, the current step, for display

	Problems []string `json:"problems,omitempty"` // faults that the other fields do not show, each with its remedy; any of them degrades the cluster
	Warnings []string `json:"warnings,omitempty"` // advice for the operator; the cluster can still be healthy

	Health *ClusterHealth `json:"health,omitempty"`
}

// ClusterHealth is a node's verdict on the cluster. It includes the other problems and warnings of its [ClusterStatus].
type ClusterHealth struct {
	Status   string   `json:"status"`   // ClusterHealthy, ClusterDegraded or ClusterCritical
	Problems []string `json:"problems"` // each with its remedy; empty if the cluster is healthy
	Warnings []string `json:"warnings"` // advice that does not affect Status
}

// The values of [ClusterHealth.Status].
const (
	ClusterHealthy  = "healthy"
	ClusterDegraded = "degraded" // there are problems, but every partition accepts events or is electing a leader
	ClusterCritical = "critical" // a partition accepts no events, or the catalog no changes
)

// NodeStatus is one node of a [ClusterStatus].
type NodeStatus struct {
	ID         string    `json:"id"`
	Name       string    `json:"name"`
	State      string    `json:"state"` // alive, dead, left or draining
	Role       string    `json:"role"`
	Zone       string    `json:"zone"`
	ClientAddr string    `json:"client_addr"`
	PeerAddr   string    `json:"peer_addr"`
	GossipAddr string    `json:"gossip_addr"`
	Version    string    `json:"version"`
	Started    time.Time `json:"started"`

	Leaving     bool     `json:"leaving,omitempty"`      // it is being removed for good: others take over its replicas
	DiskFull    bool     `json:"disk_full,omitempty"`    // it takes no new events
	StoredBytes int64    `json:"stored_bytes,omitempty"` // of its replicas' event segments
	ClusterKeys []string `json:"cluster_keys,omitempty"` // fingerprints of the keys that it accepts; it uses the first one
	Warnings    []string `json:"warnings,omitempty"`     // about settings that are unsafe or have no effect
	WebPushKey  string   `json:"webpush_key,omitempty"`  // fingerprint of its VAPID key; "" if it has none
}

// PartitionStatus is one partition of a [ClusterStatus].
type PartitionStatus struct {
	ID       uint16          `json:"id"`
	Leader   string          `json:"leader"` // name of a node; "" while there is none
	Replicas []ReplicaStatus `json:"replicas"`
}

// MetaStatus describes the Raft group that keeps the cluster's catalog: its nodes,
// policies and webhooks.
type MetaStatus struct {
	Leader   string          `json:"leader"`
	Replicas []ReplicaStatus `json:"replicas"`
}

// ReplicaStatus is a copy of a partition.
type ReplicaStatus struct {
	Node     string `json:"node"` // its name
	Voter    bool   `json:"voter"`
	Current  bool   `json:"current"`  // since its node started, it has once had all of its leader's log
	Position uint64 `json:"position"` // as far as the node that answers knows
	LagMS    int64  `json:"lag_ms"`   // time since the replica last had all of the leader's log
	// MissingEvents counts the retained events that this replica lacks and another one has, as of their last comparison.
	MissingEvents uint64 `json:"missing_events,omitempty"`
}

// TopicInfo describes a topic: the answer to GET /v1/topics/{topic}. Lists leave out
// Leader and Policy.
type TopicInfo struct {
	Topic       string  `json:"topic"`
	Partition   uint16  `json:"partition"`
	Leader      string  `json:"leader,omitempty"`
	Epoch       uint64  `json:"epoch"`
	FirstOffset uint64  `json:"first_offset"` // last_offset+1 if no event is kept
	LastOffset  uint64  `json:"last_offset"`
	Events      uint64  `json:"events"`
	Bytes       uint64  `json:"bytes"`
	Readers     int     `json:"readers"`          // at the nodes that answered in time
	Policy      *Policy `json:"policy,omitempty"` // what holds, defaults included
	Ended       bool    `json:"ended,omitempty"`  // its last event ended it, even if that event has expired

	HasMembers bool `json:"has_members,omitempty"` // only in a list with active=1
}

// TopicList is the answer to GET /v1/topics.
type TopicList struct {
	Topics []TopicInfo `json:"topics"`
	Next   string      `json:"next,omitempty"`
}

// Ticket is the answer to POST /v1/tickets: it stands for a token in URLs of streams.
type Ticket struct {
	Ticket      string `json:"ticket"`
	ExpiresInMS int64  `json:"expires_in_ms"`
}

// RestoreResult counts the events of a snapshot that were restored.
type RestoreResult struct {
	Restored int `json:"restored"` // stored by this request
	Known    int `json:"known"`    // stored by an earlier request
	// Retimed counts the restored events that did not keep their time, since times never decrease in a partition.
	Retimed int `json:"retimed,omitempty"`
}
