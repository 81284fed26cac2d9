package bench

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// BenchmarkScaleWebhookHistory sends bursts of 50,000 events to 1,000 webhooks of one node, until its attempt log is full. This
// build and PUSHD_BASELINE take turns, and the CPU ratio is the median of the turns.
func BenchmarkScaleWebhookHistory(b *testing.B) {
	const webhooks, burst, turns = 1000, 50_000, 9
	baseline := os.Getenv("PUSHD_BASELINE")
	if baseline == "" {
		b.Skip("needs PUSHD_BASELINE")
	}
	topic := numberedTopic("customers.%d.orders")
	start := func(program string) *scaleLoad {
		p := harness.NewNodes(b, 1, harness.OpenFlags...)[0]
		p.Program = program
		p.Serve()
		l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
		for i := range webhooks {
			l.addCountingWebhook(topic(i))
		}
		return l
	}
	turn := func(l *scaleLoad) float64 {
		return l.cpu(func() {
			bulk(b, l.nodes, burst, scaleEventBytes, func(i int) string { return topic(i % webhooks) })
			l.await("deliveries", &l.delivered, burst)
		})
	}
	this, other := start(harness.Binary), start(baseline)
	defer this.close()
	defer other.close()
	var ratios []float64
	for range turns {
		ratios = append(ratios, turn(this)/turn(other))
	}
	slices.Sort(ratios)
	b.Logf("CPU ratios: %.2f", ratios)
	b.ReportMetric(ratios[turns/2], "cpu-this/baseline")
	heap := this.heap()
	b.ReportMetric(heap, "heap-MiB")
	b.ReportMetric(heap/other.heap(), "heap-this/baseline")
	file, err := os.Stat(filepath.Join(this.node.Dir, "webhook-attempts.log"))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(file.Size())/(1<<20), "file-MiB")
}
