package peers

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkFootprint measures the memory that storage takes, and what a small machine can serve. It prints its tables.
func BenchmarkFootprint(b *testing.B) {
	defer proc.LetHalt()()
	b.Run("node", measureNodeFootprint)
	b.Run("buffers", measureBufferCosts)
	b.Run("topics", measureIdleTopics)
	b.Run("queries", measureTopicQueries)
	b.Run("publishes", measureTopicPublishes)
	b.Run("small", measureSmallMachines)
	b.Run("ramp", rampSmallMachines)
}

// measureNodeFootprint runs each load on a new node of each build.
func measureNodeFootprint(b *testing.B) {
	heads := append([]string{"One node"}, rig.PerBuild(rig.Build.Name)...)
	var rows [][]string
	for _, m := range []struct {
		title      string
		partitions int
		measure    func(*testing.B, *peer.Agent) float64
	}{
		{"MiB of live heap for 96 MB of events, 48 partitions", 48, heapForEvents},
		{"the same, 3 partitions", 3, heapForEvents},
		{"live bytes per id", 1, bytesPerID},
		{"peak anonymous MiB for 300,000 events at 4,000/s, 12 partitions", 12, peakForSmallEvents},
	} {
		rows = append(rows, append([]string{m.title}, rig.PerBuild(func(v rig.Build) string {
			node := peer.StartAgent(b, v.Binary, peer.AgentOptions{Name: "n1", Env: []string{peer.DefaultCollector}, Flags: []string{"--partitions", fmt.Sprint(m.partitions)}})
			defer node.End()
			return fmt.Sprintf("%.1f", m.measure(b, node))
		})...))
	}
	fmt.Printf("\n%s", report.MarkdownTable(heads, rows))
}

// spreadLoad goes to a number of topics in turn.
func spreadLoad(prefix string, topics, size, rate int) writeLoad {
	return writeLoad{size: size, rate: rate, topic: func(n int) string { return fmt.Sprint(prefix, ".", n%topics) }}
}

// heapGrowth publishes a number of events, and returns the MiB by which the live heap has grown.
func (l writeLoad) heapGrowth(b *testing.B, node *peer.Agent, events int64) float64 {
	before := node.LiveMiB(b)
	var stored atomic.Int64
	rig.Must(b, l.run(b.Context(), pushdStore{node.Client(b)}, &stored, func() bool { return stored.Load() >= events }))
	node.LiveMiB(b) // pooled buffers last for two collections
	return node.LiveMiB(b) - before
}

func heapForEvents(b *testing.B, node *peer.Agent) float64 {
	return spreadLoad("large", 500, 9600, 1000).heapGrowth(b, node, 10_000)
}

func bytesPerID(b *testing.B, node *peer.Agent) float64 {
	const warm, measured = 100_000, 600_000
	l := spreadLoad("users", 100_000, 200, 20_000)
	l.heapGrowth(b, node, warm)
	return l.heapGrowth(b, node, measured) * proc.MiB / measured
}

func peakForSmallEvents(b *testing.B, node *peer.Agent) (peak float64) {
	l, store := topicPerUser, pushdStore{node.Client(b)}
	l.rate = 4000
	rig.Must(b, store.keep(b.Context(), l.kept[0]))
	var stored atomic.Int64
	rig.Must(b, l.run(b.Context(), store, &stored, func() bool {
		peak = max(peak, node.StatusMiB(b, "RssAnon"))
		return stored.Load() >= 300_000
	}))
	return peak
}
