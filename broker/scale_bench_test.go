package broker

import (
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/replica"
)

// BenchmarkScaleForget creates a million topics, lets them expire, and advances the clock until they are forgotten.
func BenchmarkScaleForget(b *testing.B) {
	const n = 1_000_000
	f := newSteppedFixture(b, shortJobs)
	before := heapBytes()
	phase := func(name string, work func()) float64 {
		began := time.Now()
		work()
		took := time.Since(began).Seconds()
		f.logs[0].entries = nil
		b.ReportMetric((float64(heapBytes())-float64(before))/(1<<20), name+"-MiB")
		return took
	}
	creating := phase("created", func() { f.store(n, n, "job.%d") })
	f.cutSegment()
	phase("expired", func() { f.pass(time.Minute) })
	forgetting := phase("forgotten", func() { f.forgetUnused(f.p, f.now.Add(replica.ForgetEmpty)) })
	if left := f.p.Probe().Contents().Topics; left > 0 {
		b.Fatalf("%d topics are left", left)
	}
	b.ReportMetric(n/forgetting, "forgotten/s")
	b.ReportMetric(forgetting/creating, "forget/create")
}
