package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// scheduleEvents schedules n events of 100 bytes in batches, in order. Each has its number as its type, and its due time
// in a header.
func (l *scaleLoad) scheduleEvents(n int, topic func(int) string, due func(int) time.Time) {
	for i := 0; i < n; {
		var batch []map[string]any
		for ; i < n && len(batch) < 1000; i++ {
			at := due(i).Format(time.RFC3339Nano)
			batch = append(batch, map[string]any{
				"topic": topic(i), "type": strconv.Itoa(i), "data": strings.Repeat("x", 100), "publish_at": at, "headers": map[string]string{"due": at},
			})
		}
		body, _ := json.Marshal(batch)
		l.publishBatch("application/json", string(body))
	}
}

// scheduleForLater adds n events that stay pending, with due times in scrambled order.
func (l *scaleLoad) scheduleForLater(n int, topic func(int) string) {
	tomorrow := time.Now().Add(24 * time.Hour)
	l.scheduleEvents(n, topic, func(i int) time.Time { return tomorrow.Add(time.Duration(i*7919%n) * time.Second) })
}

// lastOffset returns 0 for a topic that does not exist.
func (l *scaleLoad) lastOffset(topic string) int {
	var info protocol.TopicInfo
	_, body := l.node.Ask(http.MethodGet, "/v1/topics/"+topic, "")
	_ = json.Unmarshal([]byte(body), &info) // an error response has no offset
	return int(info.LastOffset)
}

func (l *scaleLoad) awaitOffset(topic string, n int) {
	l.node.Wait("the due events", func() error {
		if got := l.lastOffset(topic); got < n {
			return fmt.Errorf("got %d of %d", got, n)
		}
		return nil
	})
}

// BenchmarkScaleScheduledLateness schedules 1,000 events per second for 15 s, each two seconds ahead, beside
// PUSHD_BENCH_EVENTS (100,000) pending ones. Lateness runs from the due time until a long poll returns the event.
func BenchmarkScaleScheduledLateness(b *testing.B) {
	const n, batch = 15_000, 10
	l := newScaleCluster(b, harness.Binary)
	defer l.close()
	l.scheduleForLater(size(b, "PUSHD_BENCH_EVENTS", 100_000), numberedTopic("later.%d"))
	began := time.Now()
	var scheduling sync.WaitGroup
	defer scheduling.Wait()
	scheduling.Go(func() {
		for sent := 0; sent < n; sent += batch {
			at := began.Add(time.Duration(sent) * time.Millisecond)
			<-time.After(time.Until(at))
			l.scheduleEvents(batch, numberedTopic("timer.%d"), func(i int) time.Time { return at.Add(2*time.Second + time.Duration(i)*time.Millisecond) })
		}
	})
	var lateness []float64
	for after := "earliest"; len(lateness) < n && time.Since(began) < harness.SlowWithin; {
		page := l.nodes[1].Page("topic=timer.*&limit=1000&wait=5s&after=" + after)
		for _, e := range page.Events {
			due, _ := time.Parse(time.RFC3339Nano, e.Headers["due"])
			lateness = append(lateness, time.Since(due).Seconds()*1000)
		}
		after = page.Cursor
	}
	if len(lateness) != n {
		b.Fatalf("got %d events, want %d", len(lateness), n)
	}
	slices.Sort(lateness)
	b.ReportMetric(lateness[0], "min-ms")
	b.ReportMetric(lateness[n/2], "p50-ms")
	b.ReportMetric(lateness[n*99/100], "p99-ms")
}

// BenchmarkScaleScheduledBurst has PUSHD_BENCH_EVENTS (100,000) events of one topic become due at once. A webhook must
// receive them all, with offsets in the order of scheduling. It reports the latency of other publishers in both phases.
func BenchmarkScaleScheduledBurst(b *testing.B) {
	n := size(b, "PUSHD_BENCH_EVENTS", 100_000)
	l := newScaleCluster(b, harness.Binary)
	defer l.close()
	l.addCountingWebhook("burst", func(h http.Header) {
		if i, err := strconv.Atoi(h.Get("Pushd-Event-Type")); !b.Failed() && (err != nil || h.Get("Pushd-Offset") != strconv.Itoa(i+1)) {
			b.Errorf("got the headers %v, want the offset after the type", h)
		}
	})
	began := time.Now()
	due := began.Add(10*time.Second + time.Duration(n)*300*time.Microsecond) // several times what scheduling takes
	l.scheduleEvents(n, func(int) string { return "burst" }, func(int) time.Time { return due })
	b.ReportMetric(time.Since(began).Seconds(), "scheduled-s")
	published := l.lastOffset("burst")
	if !time.Now().Before(due) {
		b.Fatalf("scheduling took %v, so the events became due meanwhile", time.Since(began))
	}
	if published > 0 {
		b.Fatalf("got %d events before their due time", published)
	}
	<-time.After(time.Until(due))
	b.ReportMetric(l.publishP99(func() {
		l.awaitOffset("burst", n)
		b.ReportMetric(time.Since(due).Seconds(), "published-s")
	}), "publishing-p99-ms")
	b.ReportMetric(l.publishP99(func() { l.await("deliveries", &l.delivered, n) }), "delivering-p99-ms")
	b.ReportMetric(time.Since(due).Seconds(), "delivered-s")
}

// BenchmarkScaleScheduledCost measures the CPU time of scheduling and publishing an event beside PUSHD_BENCH_EVENTS
// (100,000) pending ones in its topic, and beside a tenth of them.
func BenchmarkScaleScheduledCost(b *testing.B) {
	const events = 300_000
	measure := func(pending int) float64 {
		l := newScaleCluster(b, harness.Binary)
		defer l.close()
		l.scheduleForLater(pending, func(int) string { return "timer" })
		return l.cpu(func() {
			l.scheduleEvents(events, func(int) string { return "timer" }, func(int) time.Time { return time.Now() })
			l.awaitOffset("timer", events)
		}) * 1000 / events
	}
	n := size(b, "PUSHD_BENCH_EVENTS", 100_000)
	tenth, full := measure(n/10), measure(n)
	b.ReportMetric(full, "cpu-µs/event")
	b.ReportMetric(full/tenth, "full/tenth")
}
