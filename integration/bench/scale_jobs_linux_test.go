package bench

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// BenchmarkScaleBacklog publishes 100,000 and 1,000,000 jobs to one topic of a new node with default settings, and then
// starts the workers. The CPU time covers both. Memory is measured between them, and at the end.
func BenchmarkScaleBacklog(b *testing.B) {
	for _, n := range []uint64{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			l := newScaleLoad(b, false)
			defer l.close()
			l.node.Put("/v1/consumers/backlog", `{"topics":["jobs"]}`)
			used := l.cpu(func() { l.publishJobs("jobs", n) })
			b.ReportMetric(l.heap(), "waiting-heap-MiB")
			used += l.cpu(func() { harness.FinishBacklog(l.nodes, "backlog", n) })
			b.ReportMetric(used*1000/float64(n), "cpu-µs/job")
			b.ReportMetric(float64(resident(b, l.nodes))/(1<<20), "rss-MiB")
			b.ReportMetric(l.heap(), "heap-MiB")
		})
	}
}

// BenchmarkScaleColdTopic counts the leases up to that of a job behind 20,000 of another topic in its partition: for a
// job that is there before the worker starts, and for one that arrives later.
func BenchmarkScaleColdTopic(b *testing.B) {
	l := newScaleLoad(b, false, "--partitions", "1")
	defer l.close()
	l.node.Put("/v1/consumers/shared", `{"topics":["jobs.*"]}`)
	worker := harness.NewTestClient(b, l.nodes, 0)
	for _, when := range []string{"idle", "working"} {
		l.publishJobs("jobs.hot", 20_000)
		l.publishJobs("jobs."+when, 1)
		leases := 0
		for found := false; !found; {
			pulled, err := worker.Pull(b.Context(), "shared", client.PullOptions{Limit: 10, Wait: 10 * time.Second})
			if err != nil || len(pulled.Events) == 0 {
				b.Fatalf("got no job and %v after %d leases", err, leases)
			}
			var receipts []string
			for _, e := range pulled.Events {
				if receipts = append(receipts, e.Receipt); !found {
					leases, found = leases+1, e.Topic == "jobs."+when
				}
			}
			if _, err := worker.Ack(b.Context(), "shared", receipts); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(leases), when+"-leases")
	}
}

// publishJobs stores n jobs of 200 bytes without ids, numbered from 1.
func (l *scaleLoad) publishJobs(topic string, n uint64) {
	for next := uint64(1); next <= n; {
		var batch bytes.Buffer
		for last := min(n, next+999); next <= last; next++ {
			fmt.Fprintf(&batch, `{"topic":%q,"content_type":"text/plain","data":"%-200d"}`+"\n", topic, next)
		}
		l.publishBatch("application/x-ndjson", batch.String())
	}
}
