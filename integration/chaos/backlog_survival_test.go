//go:build release

package chaos

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A publish follows each disruption, since it makes the leader examine the topic at once.
func TestABacklogSurvivesASplitACrashAndARestore(t *testing.T) {
	topic := "aged.jobs"
	for i := 0; wire.TopicHash(topic)%(2*harness.Partitions) < harness.Partitions; i++ { // the split moves it to a new partition
		topic = fmt.Sprint("aged.jobs", i)
	}
	nodes, jobs := harness.StartCluster(t, 3), aged.NewHistory()
	edge := harness.StartNode(t, "edge", "join", nodes[0].Gossip, "--role", "edge")
	edge.Put("/v1/consumers/backlog", fmt.Sprintf(`{"topics":[%q]}`, topic))
	jobs.Publish(edge, topic, 50_000, 0)

	edge.BeginSplit(2 * harness.Partitions)
	edge.WaitSplit(2 * harness.Partitions)
	jobs.Publish(edge, topic, 1, 0)

	var leader int
	edge.Wait("the topic's leader", func() error {
		var info protocol.TopicInfo
		err := edge.GetJSON("/v1/topics/"+topic, &info)
		if leader = slices.IndexFunc(nodes, func(p *harness.Process) bool { return p.Name == info.Leader }); leader < 0 || info.Partition < harness.Partitions {
			return fmt.Errorf("got %+v and %v", info, err)
		}
		return nil
	})
	nodes[leader].Kill()
	jobs.Publish(edge, topic, 1, 0)
	nodes[leader].Serve()
	jobs.WantKept(nodes...)

	restored, copied := harness.StartCluster(t, 3), &aged.History{Kept: maps.Clone(jobs.Kept)}
	pipeBackup(t, edge, restored[0])
	copied.Publish(restored[1], topic, 1, 0)
	copied.WantKept(restored...)

	jobs.WantBacklogFinished([]*harness.Process{edge}, nodes, topic)
	copied.WantBacklogFinished(restored, restored, topic)
}

// pipeBackup restores a backup while it is being saved.
func pipeBackup(t *testing.T, from, to *harness.Process) {
	t.Helper()
	save, complaints := exec.CommandContext(t.Context(), harness.Binary, "snapshot", "save", "-", "--server", from.URL("")), &harness.TailBuffer{}
	save.Stderr = complaints
	backup, err := save.StdoutPipe()
	if err == nil {
		err = save.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, errs, code := harness.Pushd(t, backup, "snapshot", "restore", "-", "--server", to.URL("")); code != 0 {
		t.Fatalf("restore: got exit code %d: %s%s\nsave: %s", code, out, errs, complaints)
	}
	if err := save.Wait(); err != nil {
		t.Fatalf("save: %v: %s", err, complaints)
	}
}
