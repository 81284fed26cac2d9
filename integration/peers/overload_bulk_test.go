package peers

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/cluster"
	"github.com/pushd/pushd/integration/peers/internal/disks"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	snapshotTopics     = 333_000
	snapshotIDs        = 1_000_000 // as many as a partition remembers
	snapshotRate       = 10_000    // events per second
	snapshotBatch      = 100
	snapshotPublishers = 32
	snapshotFor        = 25 * time.Second
	bulkLimit          = 5 * time.Minute
)

var (
	_ = addOverload(overload{name: "snapshots", title: "snapshots of 1,000,000 event ids on a slow disk", run: runSnapshots})
	_ = addOverload(overload{name: "trim", title: "a policy trims 1,000,000 topics", run: runTrim})
	_ = addOverload(overload{name: "replace", title: "a node with 2.5 GiB is replaced", run: runReplace})
)

// runSnapshots publishes events of 1 KB with ids to one partition, whose table of ids is full.
func runSnapshots(t *trial) {
	disk := disks.NewSlow(t.B, t.TempDir())
	node := t.start(peer.AgentOptions{DataDir: disk.Dir + "/data", Flags: []string{"--partitions", "1"}})
	publish := newBulkPublisher(t, node, t.scaled(snapshotTopics)).publish
	rig.InParallel(t.B, t.scaled(snapshotIDs/datasetBatch), 4, func(batch int) error { return publish(batch*datasetBatch, datasetBatch, "x") })
	data, batches := strings.Repeat("x", 1000), t.scaled(int(snapshotFor/time.Second)*snapshotRate/snapshotBatch)
	var took time.Duration
	t.measure([]*peer.Agent{node}, func() {
		began := time.Now()
		rig.InParallel(t.B, batches, snapshotPublishers, func(batch int) error {
			time.Sleep(time.Until(began.Add(time.Duration(batch) * snapshotBatch * time.Second / snapshotRate)))
			return publish(batch*snapshotBatch, snapshotBatch, data)
		})
		took = time.Since(began)
	})
	t.report("events of 1 KB per second", "%s", report.Thousands(int(float64(batches*snapshotBatch)/took.Seconds())))
}

// runTrim leaves one of each topic's six events. It measures until the compaction that follows has had some seconds.
func runTrim(t *trial) {
	node := t.startOnDataset()
	admin := node.Client(t.B).Admin()
	t.measure([]*peer.Agent{node}, func() {
		began := time.Now()
		if _, err := admin.PutPolicy(t.Context(), protocol.Policy{Pattern: "item.*", MaxEvents: 1}); err != nil {
			t.Log(err) // 0.5.0 responds only after the trim, which can outlast the request; the topics show whether it ran
		}
		waitLong(t, "the trim", func() error {
			last, err := admin.Topics(t.Context(), "item.", itemTopic(max(0, t.scaled(datasetTopics)-100)), 100)
			if err == nil && slices.ContainsFunc(last.Topics, func(topic protocol.TopicInfo) bool { return topic.Events > 1 }) {
				err = rig.ErrNone
			}
			return err
		})
		t.report("duration", "%.0f s", time.Since(began).Seconds())
		time.Sleep(5 * time.Second)
	})
}

// runReplace replaces a dead node of three by an empty one, until that leads its share of the partitions. The node that
// dies has first filled the others at full speed. All nodes share one disk.
func runReplace(t *trial) {
	first := t.startOnDataset("--transfer-mib", "1000")
	survivors := []*peer.Agent{t.start(peer.AgentOptions{}), t.start(peer.AgentOptions{})}
	admin := survivors[0].Client(t.B).Admin()
	waitLong(t, "three replicas of each partition", func() error { return votingOn(t, admin, first, survivors[0], survivors[1]) })
	first.End()
	waitLong(t, "the removal of the dead node", func() error {
		_, err := admin.ChangeCluster(t.Context(), protocol.ClusterChange{Kind: protocol.RemoveNode, Node: first.Name, Force: true})
		return err
	})
	waitLong(t, "leaders", func() error { return votingOn(t, admin, survivors...) })
	var spare *peer.Agent
	t.measure(survivors, func() {
		began := time.Now()
		spare = t.start(peer.AgentOptions{})
		waitLong(t, "the new node's replicas", func() error { return votingOn(t, admin, spare) })
		t.report("duration", "%.0f s", time.Since(began).Seconds())
		waitLong(t, "evenly spread leaders", func() error { return cluster.EvenlyLed(t.Context(), admin) })
	})
	t.report("of those, handovers to the new node", "%d", t.elections()[spare])
}

// votingOn returns nil if each partition has a running leader, and a current voter on each of some nodes.
func votingOn(t *trial, admin *client.Admin, nodes ...*peer.Agent) error {
	s, err := admin.Cluster(t.Context())
	for _, p := range s.Partitions {
		if !slices.ContainsFunc(t.nodes, func(a *peer.Agent) bool { return a.Name == p.Leader && a.IsRunning() }) {
			return fmt.Errorf("partition %d is led by %q", p.ID, p.Leader)
		}
		for _, node := range nodes {
			if !slices.ContainsFunc(p.Replicas, func(r protocol.ReplicaStatus) bool { return r.Node == node.Name && r.Voter && r.Current }) {
				return fmt.Errorf("partition %d has no current voter on %s", p.ID, node.Name)
			}
		}
	}
	if err == nil && len(s.Partitions) == 0 {
		return rig.ErrNone
	}
	return err
}

// waitLong is [rig.Wait] for bulk work. It asks rarely, so as not to add to the load.
func waitLong(t *trial, what string, ask func() error) {
	t.Helper()
	deadline := time.Now().Add(bulkLimit)
	for err := ask(); err != nil; err = ask() {
		if time.Now().After(deadline) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
		time.Sleep(250 * time.Millisecond)
	}
}
