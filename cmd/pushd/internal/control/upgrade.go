package control

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/protocol/internode"
)

// Protocols returns the peer protocol versions with which the node of a data directory starts.
func Protocols(dir *datadir.Dir) peer.Protocols {
	versions := peer.BuildProtocols()
	if dir.Current().Format == datadir.Format {
		versions.Min = versions.Max
	}
	return versions
}

// notUpgraded describes the nodes that are not known to run this release. One that is down counts, because it may have
// been stopped for a rollback.
func (m *membership) notUpgraded() (nodes []string) {
	for _, n := range m.gossip.Nodes() {
		if n.State.Alive() && n.Protocols.Max < internode.Protocol {
			nodes = append(nodes, fmt.Sprintf("node %s runs pushd %s", n.Name, n.Version))
		}
	}
	for id, entry := range m.catalog.Current().Nodes {
		if !m.reachable(id) {
			nodes = append(nodes, fmt.Sprintf("node %s is down", entry.Name))
		}
	}
	slices.Sort(nodes)
	return nodes
}

// upgradeWarnings names the nodes for which an upgrade waits.
func (m *membership) upgradeWarnings() []string {
	nodes := m.notUpgraded()
	if current := m.catalog.Current(); current.ClusterID == "" || current.Upgraded() || len(nodes) == 0 {
		return nil
	}
	return []string{"the upgrade is not complete: " + strings.Join(nodes, ", ") + "; upgrade and start each such node, or remove it with 'pushctl cluster rm'"}
}

// upgrade completes an upgrade once all nodes run this release.
func (l *catalogLeader) upgrade(ctx context.Context) {
	if l.catalog.Current().Upgraded() || len(l.notUpgraded()) > 0 {
		return
	}
	done := l.propose(ctx, "complete the upgrade", catalog.Upgrade{Protocol: internode.Protocol})
	if done {
		l.log.Info("all nodes are upgraded; rollback is no longer possible")
	}
}

// followUpgrade keeps the releases that cannot read this node's data out of its directory and its cluster.
func (n *Controller) followUpgrade() {
	_, led := n.catalogGroup().Leader()
	switch {
	case n.catalog.Current().Upgraded():
		n.gossip.RefuseOlder()
		n.markFormat(datadir.Format)
	case led: // a node that its cluster refuses has stored nothing, and must start again with its old binary
		n.markFormat(datadir.PreviousFormat)
	}
}

func (n *Controller) markFormat(format int) {
	if n.dir.Current().Format >= format {
		return
	}
	err := n.dir.Update(func(id *datadir.Identity) { id.Format = format })
	if err != nil {
		n.log.Warn("cannot mark the data directory as upgraded; the next start tries again", "err", err)
	}
}
