//go:build ci

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/tool"
)

func TestAnAlertNamesTheNodeWithAClosedPeerPort(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	netns.New(t) // for its loopback interface
	storage := harness.StartNode(t, "n1", "--partitions", "1")
	edge := harness.StartNode(t, "e1", "join", storage.Gossip, "--role", "edge")
	host, port, _ := strings.Cut(edge.Peer, ":")
	const firewall = "add table inet f; add chain inet f in { type filter hook input priority 0; }; add rule inet f in ip daddr %s tcp dport %s drop"
	harness.MustRunIn(t, "", tool.Find(t, "nft"), fmt.Sprintf(firewall, host, port))
	waitMetrics(storage, `pushd_peer_unreachable{peer="e1"} 1`)
	newMonitor(t, storage, edge).want("with a closed port", "PushdPeerUnreachable")
}
