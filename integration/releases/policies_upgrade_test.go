//go:build release

package releases

import (
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/retention"
)

// lastWithoutInheritance is the last release in which only one policy applies to a topic, and every limit that it sets drops.
const lastWithoutInheritance = "b3910314"

// Each topic is one that the two releases treat differently. The old one has removed events that the new rules would keep,
// and has kept backlogs that an inherited limit would cut if it were a policy's own.
func TestOverlappingPoliciesKeepExactlyTheirEventsThroughAnUpgrade(t *testing.T) {
	const published, raised = retention.DefaultEvents + 2000, retention.DefaultEvents + 1000
	nodes, history := aged.StartRelease(t, lastWithoutInheritance, ""), aged.NewHistory()
	first := nodes[0]
	first.Put("/v1/policies/aged.**", `{"max_age":"30d","max_events":1000000}`)
	first.Put("/v1/policies/aged.room.*", `{"presence":"off"}`)
	first.Put("/v1/policies/aged.jobs.*", `{"max_events":11000}`)
	first.Put("/v1/policies/aged.jobs.held", `{"presence":"off"}`)
	first.Put("/v1/policies/aged.jobs.latest", `{"max_events":1}`)
	first.Put("/v1/consumers/workers", `{"topics":["aged.jobs.*"]}`)
	for topic, kept := range map[string]uint64{"aged.room.1": retention.DefaultEvents, "aged.jobs.cut": raised, "aged.jobs.held": published, "aged.jobs.latest": 1} {
		history.Publish(first, topic, published, 0)
		history.Kept[topic] = aged.Offsets{First: published - kept + 1, Last: published}
	}
	history.WantKept(nodes...)

	grow := func(topic string, added, removed uint64) {
		had := history.Kept[topic]
		aged.PublishOffsets(first, topic, aged.Offsets{First: had.Last + 1, Last: had.Last + added}, 0)
		history.Kept[topic] = aged.Offsets{First: had.First + removed, Last: had.Last + added}
	}
	for _, p := range nodes {
		grow("aged.room.1", 10, 10) // the old rules apply until the last node is upgraded
		p.Stop()
		p.Program = harness.Binary
		harness.ServeAll([]*harness.Process{p})
		history.WantKept(nodes...)
	}
	harness.WaitUpgraded(t, nodes)
	restart := func(end func(*harness.Process)) {
		history.WantKept(nodes...)
		for _, p := range nodes {
			end(p)
		}
		harness.ServeAll(nodes)
		history.WantKept(nodes...)
	}
	restart((*harness.Process).Kill) // each replays its log

	for _, topic := range []string{"aged.room.1", "aged.jobs.cut", "aged.jobs.held"} {
		grow(topic, 500, 0)
	}
	grow("aged.jobs.latest", 5, 5)
	restart((*harness.Process).Kill)
	restart((*harness.Process).Stop)
	grow("aged.room.1", 500, 0)
	history.WantKept(nodes...)
}
