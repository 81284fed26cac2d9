package bench

import (
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// BenchmarkStart measures an empty node from exec to the first 200 of /readyz.
func BenchmarkStart(b *testing.B) {
	var total time.Duration
	for range b.N {
		p := harness.NewNode(b, "n1")
		began := time.Now()
		p.Serve()
		total += time.Since(began)
		p.Kill()
	}
	b.ReportMetric(float64(total.Milliseconds())/float64(b.N), "ms/start")
}
