//go:build ci

package deploy

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/protocol"
)

// namespace is a running StatefulSet, to which a test adds pods. PUSHD_TOKEN is an operator's.
type namespace struct {
	t      *testing.T
	image  *image
	net    *netns.Net
	keyDir string
	hosts  string // the DNS names of the first three pods
	first  *container
}

// addPod runs a pod with a new address and a new disk, and waits for its probes.
func (n *namespace) addPod(w workload, name string) *container {
	n.t.Helper()
	c := w.newPod(n.image, name, n.net.AddHost(), n.keyDir)
	c.Token = os.Getenv("PUSHD_TOKEN")
	c.image.place("/etc/hosts", n.hosts)
	c.up()
	health := c.port("7343")
	health.Stderr = c.Stderr
	health.Wait("the start", func() error {
		if c.HasEnded() { // the kubelet restarts it; members take a moment to free the name of a node that has left
			c.up()
		}
		return health.Check("/startupz")
	})
	w.waitProbes(c)
	return c
}

func (n *namespace) wantEdgePodsToServe() {
	edges := printedEdges(n.t)
	for i, zone := range []string{"", "eu-west-1a"} {
		edges.Spec.Template.Metadata.Labels["topology.kubernetes.io/zone"] = zone
		c := n.addPod(edges, fmt.Sprint("pushd-edge-7c9d5b6f48-x2k4", i))
		c.Store("a", "through an edge")
		s, err := c.Status()
		if !slices.ContainsFunc(s.Nodes, func(got protocol.NodeStatus) bool {
			return got.Name == c.Name && got.Role == "edge" && got.Zone == zone
		}) {
			n.t.Errorf("got %+v and %v, want the edge node %s in zone %q", s.Nodes, err, c.Name, zone)
		}
		c.Stop()
	}
}

// wantTheGuideToScaleDown adds a fourth storage pod, removes it with the guide's command, and adds it again.
func (n *namespace) wantTheGuideToScaleDown() {
	leave := regexp.MustCompile(`kubectl exec -i pushd-0 -- (pushctl agent leave .*) &&`).FindStringSubmatch(read(n.t, "../../cmd/pushd/docs/deploy.md"))
	if leave == nil {
		n.t.Fatal("the guide has no command with which a pod leaves")
	}
	set := printedStatefulSet(n.t)
	c := n.addPod(set, "pushd-3")
	c.WaitFor("a rebalance", func() bool {
		_, _, code := harness.Pushd(n.t, nil, "partitions", "rebalance", "--server", c.URL(""))
		return code == 0
	})
	n.first.image.place("/etc/hosts", n.hosts+fmt.Sprintln(c.host.Peer, "pushd-3.pushd-nodes"))
	n.first.mustExec(c.Token, strings.Fields(leave[1])...)
	c.Stop()
	n.addPod(set, "pushd-3").WaitPrinted("cluster status", "healthy: 4 of 4")
}
