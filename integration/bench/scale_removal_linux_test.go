package bench

import (
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// BenchmarkScaleRemovePattern deletes PUSHD_BENCH_TOPICS (100,000) topics from three nodes with pushctl topics rm. It
// reports the rate, and the latency of other publishers before and meanwhile. It fails if a publish does.
func BenchmarkScaleRemovePattern(b *testing.B) {
	n := size(b, "PUSHD_BENCH_TOPICS", 100_000)
	l := newScaleCluster(b, harness.Binary)
	defer l.close()
	l.publish(n, numberedTopic("t.acme.streams.%d"))
	b.ReportMetric(l.publishP99(func() { <-time.After(5 * time.Second) }), "before-p99-ms")
	b.ReportMetric(l.publishP99(func() {
		began := time.Now()
		out, err := harness.RunIn(b.TempDir(), harness.Binary, "topics", "rm", "t.acme.**", "--force", "--server", l.node.URL(""))
		if err != nil {
			b.Fatalf("got %v: %s", err, out)
		}
		b.ReportMetric(float64(n)/time.Since(began).Seconds(), "topics/s")
	}), "removing-p99-ms")
	if l.lastOffset("t.acme.streams.0") != 0 {
		b.Error("got the first topic, want it deleted")
	}
}
