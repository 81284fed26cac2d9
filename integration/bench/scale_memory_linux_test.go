package bench

import (
	"bytes"
	"fmt"
	"testing"
)

// BenchmarkScaleMinimumMemory fills the id tables of a node's three partitions under the Go memory limit that a
// machine of 512 MiB sets. It fails if the node's resident memory exceeds the machine's, also with the same events
// without ids.
func BenchmarkScaleMinimumMemory(b *testing.B) {
	b.Run("with ids", func(b *testing.B) { fillMinimumMemory(b, true) })
	b.Run("without ids", func(b *testing.B) { fillMinimumMemory(b, false) })
}

func fillMinimumMemory(b *testing.B, withIDs bool) {
	const (
		minimumMiB = 512
		topics     = 1000
		events     = 4_000_000 // a partition remembers 1,000,000 ids, and the topics are not spread evenly
	)
	b.Setenv("GOMEMLIMIT", "435MiB")
	l := newScaleLoad(b, false)
	defer l.close()
	var peak int64
	for first := 0; first < events; first += topics {
		var batch bytes.Buffer
		for topic := range topics {
			id := ""
			if withIDs {
				id = fmt.Sprintf(`"id":"event-%d",`, first+topic)
			}
			fmt.Fprintf(&batch, `{"topic":"device.%d",%s"data":%q}`+"\n", topic, id, scaleMark)
		}
		l.publishBatch("application/x-ndjson", batch.String())
		peak = max(peak, resident(b, l.nodes))
	}
	peakMiB := float64(peak) / (1 << 20)
	b.ReportMetric(peakMiB, "peak-rss-MiB")
	b.ReportMetric(l.heap(), "heap-MiB")
	if peakMiB > minimumMiB {
		b.Errorf("got %.0f MiB of resident memory, want at most %d", peakMiB, minimumMiB)
	}
}
