package edgetest

import (
	"context"
	"errors"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
)

// Catalog is the view of a catalog without a Raft group. A broker that has it in its options logs its policies, as that of
// the binary does.
type Catalog struct {
	*catalog.View

	t       testing.TB
	machine *catalog.StateMachine
}

// NewCatalog returns an empty catalog with a fresh view.
func NewCatalog(t testing.TB) *Catalog {
	t.Helper()
	machine := catalog.NewStateMachine()
	c := &Catalog{View: catalog.NewView(machine, currentLog{}), t: t, machine: machine}
	if err := c.Confirm(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// Create creates a cluster whose only node has every partition.
func (c *Catalog) Create(node string, partitions int) {
	c.t.Helper()
	c.Apply(catalog.CreateCluster{ClusterID: "c1", Partitions: partitions, Node: catalog.PutNode{ID: node, Name: node}})
}

// Apply applies a command, which must succeed.
func (c *Catalog) Apply(command catalog.Command) {
	c.t.Helper()
	_, index := c.Version()
	if refused := c.machine.Apply(index+1, command.Encode()); refused != nil {
		c.t.Fatalf("apply %+v: %v", command, refused)
	}
}

// currentLog is a catalog's log whose leader has nothing that this node lacks.
type currentLog struct{}

func (currentLog) Applied() uint64                                            { return 0 }
func (currentLog) LeaderIndex(context.Context, catalog.Proof) (uint64, error) { return 0, nil }
func (currentLog) Commit(context.Context, []byte) (uint64, error)             { return 0, errors.ErrUnsupported }
