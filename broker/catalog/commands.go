package catalog

import (
	"encoding/json"
	"fmt"

	"github.com/pushd/pushd/protocol"
)

// Command is one change of the catalog.
type Command interface{ Encode() []byte }

// CreateCluster creates the cluster. Its first node gets every partition.
type CreateCluster struct {
	ClusterID  string  `json:"ClusterID"`
	CursorKey  []byte  `json:"CursorKey"`          // random, and never changed: see [Catalog]
	Origins    bool    `json:"Origins"`            // see [Catalog]; false in clusters that older releases created
	Protocol   uint8   `json:"Protocol,omitempty"` // as in [Upgrade]; 0 beside a node of the previous release
	Partitions int     `json:"Partitions"`
	Node       PutNode `json:"Node"`
}

// PutNode registers a node or changes it. It is refused if another node has the same name.
type PutNode struct {
	ID   string `json:"ID"`
	Name string `json:"Name"`
	Zone string `json:"Zone"`
	Role string `json:"Role"`
}

// LeaveNode drains a node: its replicas move to other nodes, then it is removed.
type LeaveNode struct {
	ID string `json:"ID"`
}

// RemoveNode removes a node that has no replicas. Its id can never join again, unless MayReturn is set.
type RemoveNode struct {
	ID        string `json:"ID"`
	MayReturn bool   `json:"MayReturn,omitempty"`
}

// SetReplicas says which nodes should hold a partition. The first one should lead it.
type SetReplicas struct {
	Partition uint16   `json:"Partition"`
	Replicas  []string `json:"Replicas"`
}

// PutPolicy sets the policy of a pattern.
type PutPolicy struct {
	Policy protocol.Policy `json:"Policy"`
	// Replaces, unless nil, is the policy that the pattern must still have; the zero Policy stands for none. It waits for
	// [Catalog.Upgraded].
	Replaces *protocol.Policy `json:"Replaces,omitempty"`
}

// DeletePolicy removes the policy of a pattern.
type DeletePolicy struct {
	Pattern string `json:"Pattern"`
}

// Recover turns the surviving nodes into a new cluster that has the partitions as given. All other nodes are removed
// for good.
type Recover struct {
	ClusterID  string     `json:"ClusterID"`
	Partitions [][]string `json:"Partitions"`
	Survivors  []string   `json:"Survivors"`
}

// entry is the encoded form of a command: exactly one field is set.
type entry struct {
	Create       *CreateCluster `json:"create,omitempty"`
	PutNode      *PutNode       `json:"put_node,omitempty"`
	LeaveNode    *LeaveNode     `json:"leave_node,omitempty"`
	RemoveNode   *RemoveNode    `json:"remove_node,omitempty"`
	SetReplicas  *SetReplicas   `json:"set_replicas,omitempty"`
	PutPolicy    *PutPolicy     `json:"put_policy,omitempty"`
	DeletePolicy *DeletePolicy  `json:"delete_policy,omitempty"`
	Recover      *Recover       `json:"recover,omitempty"`
	Upgrade      *Upgrade       `json:"upgrade,omitempty"`
	BeginSplit   *BeginSplit    `json:"begin_split,omitempty"`
	Split        *Split         `json:"add_split,omitempty"`
	EndSplit     *EndSplit      `json:"end_split,omitempty"`

	Revocations *ChangeRevocations `json:"revocations,omitempty"`

	PutWebhook     *PutWebhook     `json:"put_webhook,omitempty"`
	DeleteWebhook  *DeleteWebhook  `json:"delete_webhook,omitempty"`
	WithoutWebhook *WithoutWebhook `json:"without_webhook,omitempty"`
	SetWebhookKey  *SetWebhookKey  `json:"set_webhook_key,omitempty"`
}

func (c CreateCluster) Encode() []byte { return encode(entry{Create: &c}) }
func (c PutNode) Encode() []byte       { return encode(entry{PutNode: &c}) }
func (c LeaveNode) Encode() []byte     { return encode(entry{LeaveNode: &c}) }
func (c RemoveNode) Encode() []byte    { return encode(entry{RemoveNode: &c}) }
func (c SetReplicas) Encode() []byte   { return encode(entry{SetReplicas: &c}) }
func (c PutPolicy) Encode() []byte     { return encode(entry{PutPolicy: &c}) }
func (c DeletePolicy) Encode() []byte  { return encode(entry{DeletePolicy: &c}) }
func (c Recover) Encode() []byte       { return encode(entry{Recover: &c}) }

func encode(e entry) []byte {
	b, err := json.Marshal(storedEntry{header{e.version()}, e})
	if err != nil {
		panic("broker: encoding a catalog change: " + err.Error())
	}
	return b
}

func (c *Catalog) apply(e entry) error {
	switch {
	case e.Create != nil:
		return c.create(e.Create)
	case e.PutNode != nil:
		return c.putNode(*e.PutNode)
	case e.RemoveNode != nil:
		return c.removeNode(*e.RemoveNode)
	case e.LeaveNode != nil:
		return c.leaveNode(e.LeaveNode.ID)
	case e.SetReplicas != nil:
		if int(e.SetReplicas.Partition) >= len(c.Partitions) || len(e.SetReplicas.Replicas) == 0 {
			return fmt.Errorf("partition %d can't have the replicas %v", e.SetReplicas.Partition, e.SetReplicas.Replicas)
		}
		c.Partitions[e.SetReplicas.Partition] = e.SetReplicas.Replicas
	case e.PutPolicy != nil:
		return c.putPolicy(e.PutPolicy)
	case e.DeletePolicy != nil:
		c.dropPolicy(e.DeletePolicy.Pattern)
	case e.BeginSplit != nil:
		return c.beginSplit(*e.BeginSplit)
	case e.Split != nil:
		return c.addSplit(*e.Split)
	case e.EndSplit != nil:
		c.Spread = max(c.Spread, e.EndSplit.Partitions)
	case e.Revocations != nil:
		return c.changeRevocations(e.Revocations)
	case e.Upgrade != nil:
		c.Protocol = max(c.Protocol, e.Upgrade.Protocol)
	case e.Recover != nil:
		return c.recover(*e.Recover)
	default:
		return c.applyWebhook(e)
	}
	return nil
}
