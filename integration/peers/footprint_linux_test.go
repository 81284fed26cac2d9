package peers

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// BenchmarkFootprint measures the memory that storage takes, and what a small machine can serve. It prints its tables.
func BenchmarkFootprint(b *testing.B) {
	defer letHalt()()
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
	heads := append([]string{"One node"}, perBuild(build.name)...)
	var rows [][]string
	for _, m := range []struct {
		title      string
		partitions int
		measure    func(*testing.B, *agent) float64
	}{
		{"MiB of live heap for 96 MB of events, 48 partitions", 48, heapForEvents},
		{"the same, 3 partitions", 3, heapForEvents},
		{"live bytes per id", 1, bytesPerID},
		{"peak anonymous MiB for 300,000 events at 4,000/s, 12 partitions", 12, peakForSmallEvents},
	} {
		rows = append(rows, append([]string{m.title}, perBuild(func(v build) string {
			node := startAgent(b, v.binary, agentOptions{name: "n1", env: []string{defaultCollector}, flags: []string{"--partitions", fmt.Sprint(m.partitions)}})
			defer node.end()
			return fmt.Sprintf("%.1f", m.measure(b, node))
		})...))
	}
	fmt.Printf("\n%s", markdownTable(heads, rows))
}

// spreadLoad goes to a number of topics in turn.
func spreadLoad(prefix string, topics, size, rate int) writeLoad {
	return writeLoad{size: size, rate: rate, topic: func(n int) string { return fmt.Sprint(prefix, ".", n%topics) }}
}

// heapGrowth publishes a number of events, and returns the MiB by which the live heap has grown.
func (l writeLoad) heapGrowth(b *testing.B, node *agent, events int64) float64 {
	before := node.liveMiB(b)
	var stored atomic.Int64
	must(b, l.run(b.Context(), pushdStore{node.client(b)}, &stored, func() bool { return stored.Load() >= events }))
	node.liveMiB(b) // pooled buffers last for two collections
	return node.liveMiB(b) - before
}

func heapForEvents(b *testing.B, node *agent) float64 {
	return spreadLoad("large", 500, 9600, 1000).heapGrowth(b, node, 10_000)
}

func bytesPerID(b *testing.B, node *agent) float64 {
	const warm, measured = 100_000, 600_000
	l := spreadLoad("users", 100_000, 200, 20_000)
	l.heapGrowth(b, node, warm)
	return l.heapGrowth(b, node, measured) * mebibyte / measured
}

func peakForSmallEvents(b *testing.B, node *agent) (peak float64) {
	l, store := topicPerUser, pushdStore{node.client(b)}
	l.rate = 4000
	must(b, store.keep(b.Context(), l.kept[0]))
	var stored atomic.Int64
	must(b, l.run(b.Context(), store, &stored, func() bool {
		peak = max(peak, node.statusMiB(b, "RssAnon"))
		return stored.Load() >= 300_000
	}))
	return peak
}
