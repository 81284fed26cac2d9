//go:build ci

package chaos

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// topicPerPartition returns a topic of each of so many partitions.
func topicPerPartition(partitions int) []string {
	topics := make([]string, partitions)
	for i, found := 0, 0; found < partitions; i++ {
		name := fmt.Sprint("even.", i)
		if slot := &topics[wire.TopicHash(name)%uint64(partitions)]; *slot == "" {
			*slot = name
			found++
		}
	}
	return topics
}

func TestTheLogOfManyPartitionsSurvivesAFullDisk(t *testing.T) {
	t.Parallel()
	tmpfs := func(t *testing.T) string { return disks.Small(t, 400) }
	ext4 := func(t *testing.T) string { return filepath.Join(newLoopDisk(t, 400).dir, "data") }
	for name, c := range map[string]struct {
		nodes, partitions, events, size int
		disk                            func(*testing.T) string
		stopped                         bool // while the disk fills
	}{
		"3 partitions":            {1, 3, 50, 500e3, tmpfs, false},
		"64 large last events":    {1, 64, 1, 1 << 20, tmpfs, false},
		"a start on a full disk":  {1, 24, 20, 200e3, tmpfs, true},
		"three nodes and on ext4": {3, 24, 20, 200e3, ext4, false},
	} {
		t.Run(name, func(t *testing.T) {
			var dirs []string
			for range c.nodes {
				dirs = append(dirs, c.disk(t))
			}
			nodes := harness.NewNodes(t, c.nodes, "--partitions", strconv.Itoa(c.partitions))
			for i, p := range nodes {
				p.Dir = dirs[i]
				p.Serve()
			}
			first, topics := nodes[0], topicPerPartition(c.partitions)
			first.WaitReplicas(c.nodes)
			for i := range c.events * c.partitions {
				first.Store(topics[i%c.partitions], strings.Repeat("x", c.size))
			}
			first.WaitWhole(c.nodes)
			for _, p := range nodes {
				if c.stopped {
					p.Stop()
				}
				fill(p, 5)
				if c.stopped {
					p.Serve()
				}
			}
			for _, p := range nodes {
				p.WaitSaid("the disk is full")
				p.WaitFor("a snapshot that frees the log", func() bool { return len(p.Files("raft/*/*.snapshot")) > 0 })
				if c.events > 1 { // a partition's last event stays in the log
					p.WaitFor("a short log", func() bool { return len(p.Files("wal/*.wal")) <= 3 })
				}
			}
			wantEventsInEachPartition(t, nodes, topics, c.events)
			for _, p := range nodes {
				unfill(p)
			}
			for _, topic := range topics {
				first.Store(topic, "room")
			}
			first.WaitWhole(c.nodes)
		})
	}
}

// wantEventsInEachPartition polls the topics of [topicPerPartition] at the nodes in turn.
func wantEventsInEachPartition(t *testing.T, nodes []*harness.Process, topics []string, events int) {
	t.Helper()
	for i, topic := range topics {
		var info protocol.TopicInfo
		p := nodes[i%len(nodes)]
		p.Wait("a description of "+topic, func() error { return p.GetJSON("/v1/topics/"+topic, &info) })
		if got := len(p.Everything(topic)); got != events || int(info.Partition) != i {
			t.Errorf("%s: got %d events in partition %d, want %d in %d", topic, got, info.Partition, events, i)
		}
	}
}
