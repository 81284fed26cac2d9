package control

import (
	"context"

	"github.com/pushd/pushd/broker/catalog"
)

// Catalog returns the view that all parts of the node share.
func (n *Controller) Catalog() *catalog.View { return n.catalog }

// Found makes this node the only voter of a new cluster's catalog.
func (n *Controller) Found(ctx context.Context) error { return n.catalogGroup().Found(ctx) }

// LeadsCatalog reports whether this node is the catalog's leader.
func (n *Controller) LeadsCatalog() bool { return n.catalogGroup().IsLeader() }

// CatalogHasLeader reports whether this node knows a leader of the catalog.
func (n *Controller) CatalogHasLeader() bool {
	_, known := n.catalogGroup().Leader()
	return known
}

// SnapshotCatalog saves the catalog, so that this node knows it after a restart even without a quorum.
func (n *Controller) SnapshotCatalog() error { return n.catalogGroup().Snapshot() }

// Propose changes the catalog if this node leads it. It logs a failure; what names the change there.
func (n *Controller) Propose(ctx context.Context, what string, command catalog.Command) {
	n.catalogLeader.propose(ctx, what, command)
}

// CheckPartitions waits until the view has caught up, and warns if --partitions differs from the cluster's count.
// asked is 0 if the setting is absent.
func (n *Controller) CheckPartitions(ctx context.Context, asked int) {
	catalogLog{n}.catchUp(ctx)
	catalogLog{n}.checkPartitions(ctx, asked)
}
