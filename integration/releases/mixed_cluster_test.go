//go:build release

package releases

import (
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/retention"
)

// TestAnAgedClusterIsUpgradedAndRestarted ages three nodes of each release and of this build, upgrades them one at a
// time and restarts them 50 times, with traffic on all five transports throughout. A consumer from before the
// upgrade keeps a backlog beyond the default limit through the restarts.
func TestAnAgedClusterIsUpgradedAndRestarted(t *testing.T) {
	for _, release := range append([]string{"current"}, aged.Releases...) {
		t.Run(release, func(t *testing.T) {
			nodes, history := aged.StartRelease(t, release, ""), aged.NewHistory()
			history.Age(t, release, nodes)
			old := nodes[0].Program
			if aged.HasConsumers(release) {
				nodes[0].Put("/v1/consumers/backlog", `{"topics":["aged.jobs"]}`)
			}
			traffic := aged.StartTraffic(t, nodes)
			for _, p := range nodes {
				p.Stop()
				traffic.Advance()
				p.Program = harness.Binary
				harness.ServeAll([]*harness.Process{p})
				traffic.Advance()
				history.WantKept(nodes...)
			}
			if aged.HasConsumers(release) {
				harness.WaitHolds(t, nodes)
				history.Publish(nodes[0], "aged.jobs", retention.DefaultEvents+2000, 0)
			}
			aged.Restart(nodes, history, traffic, 50)
			traffic.WantDelivered()
			history.WantAttempts(nodes...)
			history.WantWhole(nodes, harness.NewReceiver(t, nil))
			if aged.HasConsumers(release) {
				history.WantBacklogFinished(nodes, nodes, "aged.jobs")
			}
			if release == aged.LastWithoutHolds {
				wantNoRollback(nodes, old)
			}
		})
	}
}

// wantNoRollback kills the nodes. An older program must refuse each directory.
func wantNoRollback(nodes []*harness.Process, program string) {
	for _, p := range nodes {
		p.T.Helper()
		p.Kill()
		p.Program = program
		p.Start()
		p.WantExit("use the pushd that wrote it")
	}
}

// TestRelease1AndThisBuildServeTogether upgrades a cluster of release 1 node by node, and takes the first one back
// once, while publishers and readers go on. The release is built from the repository's history.
func TestRelease1AndThisBuildServeTogether(t *testing.T) {
	old := readRelease1(t)
	program := aged.BuildCommit(t, old.Commit)
	nodes := openRelease1(t, program)
	steps := []*harness.Process{nodes[0], nodes[0], nodes[0], nodes[1], nodes[2]}
	harness.RollUnderLoad(t, nodes, steps, func(step int, p *harness.Process) {
		if p.Program = harness.Binary; step == 1 {
			p.Program = program
		}
		p.Serve()
		p.WaitReplicas(3)
	})
	for _, p := range nodes {
		old.check(p)
	}
}

func TestASplitNamesTheNodeThatIsTooOld(t *testing.T) {
	nodes := aged.StartRelease(t, aged.LastWithoutApplications, "")
	for _, p := range nodes[:2] {
		p.Stop()
		p.Program = harness.Binary
		p.Serve()
	}
	nodes[0].WantSplitRejected("upgrade_pending", "changed: node n3 runs pushd")
}

func TestSendersAndEndsWaitForTheLastReleasedNode(t *testing.T) {
	const path = "/v1/topics/a/events"
	nodes, release := harness.NodesForAnn(t, 2), aged.BuildCommit(t, "4e345d1")
	for _, p := range nodes {
		p.Program = release
		p.Serve()
	}
	upgrade := func(p *harness.Process) {
		p.Stop()
		p.Program = harness.Binary
		p.Serve()
	}
	upgrade(nodes[0])
	nodes[0].Store("a", "mixed")
	harness.WantResponse(nodes[1], http.MethodGet, path+"?wait=20s", 200, "mixed")
	harness.WantResponse(nodes[0], http.MethodPost, "/v1/topics/a/end", 409, "upgrade_pending")
	harness.WantResponse(nodes[0], http.MethodGet, path+"?type=a", 409, "upgrade_pending")
	harness.WantResponse(nodes[0], http.MethodGet, path+"?before=latest", 409, "upgrade_pending")
	upgrade(nodes[1])
	nodes[1].Wait("upgraded", func() error { return nodes[1].Check(path + "?type=a") })
	harness.WantResponse(nodes[1], http.MethodPost, "/v1/topics/a/end", 201, `"offset":2`)
	harness.WantResponse(nodes[0], http.MethodGet, path, 200, `"sender":"ann"`)
}

func TestConsumersWaitForTheLastReleasedNode(t *testing.T) {
	upgradeToConsumers(t, func(old, _ *harness.Process) { old.Program = aged.BuildCommit(t, aged.LastWithoutConsumers) })
}

// A release is the oracle for its section of requestsFile.
func TestEveryReleaseAcceptsItsOwnRequests(t *testing.T) {
	for _, release := range aged.Releases {
		t.Run(release, func(t *testing.T) { wantRequestsAccepted(t, aged.BuildCommit(t, release), release) })
	}
}
