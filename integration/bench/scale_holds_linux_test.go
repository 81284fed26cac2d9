package bench

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

const scaleEventBytes = 200

// newScaleCluster starts three nodes of a program, with default settings except that webhooks may use the loopback.
func newScaleCluster(b *testing.B, program string) *scaleLoad {
	nodes := harness.NewNodes(b, 3, harness.OpenFlags...)
	for _, p := range nodes {
		p.Program = program
		p.Serve()
	}
	nodes[0].WaitWhole(3)
	l := &scaleLoad{b: b, nodes: nodes, node: nodes[0], front: nodes[0]}
	l.publish(30, numberedTopic("warm.%d"))
	return l
}

// addCountingWebhook registers a healthy endpoint that counts distinct events in l.delivered. The checks see each request.
func (l *scaleLoad) addCountingWebhook(pattern string, checks ...func(http.Header)) (id string) {
	var seen sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for _, check := range checks {
			check(r.Header)
		}
		if _, again := seen.LoadOrStore(r.Header.Get("Pushd-Topic")+" "+r.Header.Get("Pushd-Offset"), true); !again {
			l.delivered.Add(1)
		}
	}))
	l.b.Cleanup(server.Close)
	return l.node.Register(&harness.Receiver{Server: server}, fmt.Sprintf(`"topics":[%q]`, pattern)).ID
}

// BenchmarkScaleWebhookBurst publishes PUSHD_BENCH_EVENTS (500,000) events at full speed to one topic with a webhook, and
// compares the cost with that of a tenth. Memory is that of all nodes, after the last publish and the last delivery.
func BenchmarkScaleWebhookBurst(b *testing.B) {
	measure := func(name string, n int) float64 {
		l := newScaleCluster(b, harness.Binary)
		defer l.close()
		id := l.addCountingWebhook("burst")
		used := l.cpu(func() { bulk(b, l.nodes, n, scaleEventBytes, func(int) string { return "burst" }) })
		used += l.cpu(func() {
			b.ReportMetric(l.heap(), name+"-waiting-heap-MiB") // deliveries continue meanwhile
			l.await("deliveries", &l.delivered, n)
		})
		if page := l.node.Newest("after=earliest&topic=" + protocol.WebhookDeadPrefix + id); len(page.Events) > 0 {
			b.Errorf("got dead letters among %d events, want none", n)
		}
		b.ReportMetric(float64(resident(b, l.nodes))/(1<<20), name+"-rss-MiB")
		b.ReportMetric(l.heap(), name+"-heap-MiB")
		return used * 1000 / float64(n)
	}
	n := size(b, "PUSHD_BENCH_EVENTS", 500_000)
	tenth, full := measure("tenth", n/10), measure("full", n)
	b.ReportMetric(full, "cpu-µs/event")
	b.ReportMetric(full/tenth, "full/tenth")
}

// BenchmarkScaleWebhookHeap compares a node's live heap after PUSHD_BENCH_EVENTS (200,000) deliveries of 10 kB to 200 webhooks
// with that after the same publishes alone. So many webhooks remember every attempt.
func BenchmarkScaleWebhookHeap(b *testing.B) {
	const topics, round = 200, 10_000
	measure := func(webhooks bool) float64 {
		p := harness.StartNode(b, "n1", harness.OpenFlags...)
		l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
		defer l.close()
		for i := 0; webhooks && i < topics; i++ {
			l.addCountingWebhook(fmt.Sprint("large.", i))
		}
		for range size(b, "PUSHD_BENCH_EVENTS", 200_000) / round {
			bulk(b, l.nodes, round, 10_000, func(i int) string { return fmt.Sprint("large.", i%topics) })
			if webhooks {
				l.await("deliveries", &l.delivered, round)
			}
		}
		return l.heap()
	}
	without, with := measure(false), measure(true)
	b.ReportMetric(without, "without-heap-MiB")
	b.ReportMetric(with, "with-heap-MiB")
	if with-without > 64 {
		b.Errorf("the deliveries left %.0f MiB, want at most 64", with-without)
	}
}

// besideBaseline reports the CPU time that measure returns, and its ratio to that of the program PUSHD_BASELINE, if set.
func besideBaseline(b *testing.B, measure func(*scaleLoad) float64) {
	run := func(program string) float64 {
		l := newScaleCluster(b, program)
		defer l.close()
		return measure(l)
	}
	used := run(harness.Binary)
	b.ReportMetric(used, "cpu-ms")
	if baseline := os.Getenv("PUSHD_BASELINE"); baseline != "" {
		b.ReportMetric(used/run(baseline), "this/baseline")
	}
}

// BenchmarkScaleWebhookBystanders publishes 100,000 events to 1,000 topics beside PUSHD_BENCH_WEBHOOKS (10,000) webhooks
// of other topics. It takes the median of five rounds.
func BenchmarkScaleWebhookBystanders(b *testing.B) {
	const registrars = 64
	n, url := size(b, "PUSHD_BENCH_WEBHOOKS", 10_000), harness.NewReceiver(b, nil).Server.URL
	besideBaseline(b, func(l *scaleLoad) float64 {
		admin, began := harness.NewPatientClient(b, l.nodes, 0, harness.ReadyWithin).Admin(), time.Now()
		var wg sync.WaitGroup
		for first := range registrars {
			wg.Go(func() {
				for i := first; i < n && !b.Failed(); i += registrars {
					if _, err := admin.AddWebhook(b.Context(), protocol.WebhookSpec{URL: url, Topics: []string{fmt.Sprintf("tenant.%d.**", i)}}); err != nil {
						b.Error(err)
					}
				}
			})
		}
		used := l.cpu(wg.Wait)
		b.Logf("%s registered %d webhooks in %v, with %.0f ms of CPU", l.node.Program, n, time.Since(began).Round(time.Millisecond), used)
		rounds := make([]float64, 5)
		for i := range rounds {
			rounds[i] = l.cpu(func() { l.publish(100_000, func(i int) string { return fmt.Sprint("other.", i%1000) }) })
		}
		slices.Sort(rounds)
		return rounds[len(rounds)/2]
	})
}

// BenchmarkScaleWebhookOfAllTopics publishes to PUSHD_BENCH_TOPICS (100,000) topics under one webhook of **. While it is
// paused, only publishing and holding count. While it is active, the deliveries count too.
func BenchmarkScaleWebhookOfAllTopics(b *testing.B) {
	n, topic := size(b, "PUSHD_BENCH_TOPICS", 100_000), numberedTopic("device.%d")
	b.Run("paused", func(b *testing.B) {
		besideBaseline(b, func(l *scaleLoad) float64 {
			l.node.Change(http.MethodPost, "/v1/webhooks/"+l.addCountingWebhook("**")+"/pause", "")
			return l.cpu(func() { l.publish(3*n, func(i int) string { return topic(i % n) }) })
		})
	})
	b.Run("active", func(b *testing.B) {
		besideBaseline(b, func(l *scaleLoad) float64 {
			l.addCountingWebhook("**")
			return l.cpu(func() { l.deliver(n, topic) })
		})
	})
}

// BenchmarkScaleWebhookExpiry lets PUSHD_BENCH_EVENTS (1,000,000) events of a paused webhook reach their age at once, by
// lowering max_age. Each must be listed as a dead letter. It reports the latency of other publishers until all are removed.
func BenchmarkScaleWebhookExpiry(b *testing.B) {
	n := size(b, "PUSHD_BENCH_EVENTS", 1_000_000)
	l := newScaleCluster(b, harness.Binary)
	defer l.close()
	id := l.addCountingWebhook("jobs")
	l.node.Change(http.MethodPost, "/v1/webhooks/"+id+"/pause", "")
	l.publishJobs("jobs", uint64(n))
	b.ReportMetric(l.publishP99(func() { <-time.After(2 * time.Second) }), "before-p99-ms")
	began := time.Now()
	b.ReportMetric(l.publishP99(func() {
		l.node.Put("/v1/policies/jobs", `{"max_age":"1s"}`)
		l.node.WaitUpTo(2*harness.SlowWithin, "the removal of the backlog", func() error {
			var info protocol.TopicInfo
			if err := l.node.GetJSON("/v1/topics/jobs", &info); err != nil || info.Events > 0 {
				return fmt.Errorf("got %d events and %v", info.Events, err)
			}
			return nil
		})
	}), "p99-ms")
	b.ReportMetric(time.Since(began).Seconds(), "expiry-s")
	listed := make([]bool, n+1)
	for after, done := "earliest", false; !done; {
		page := l.node.Page("limit=1000&topic=" + protocol.WebhookDeadPrefix + id + "&after=" + after)
		for _, e := range page.Events {
			offset, _ := strconv.Atoi(e.Headers["pushd-dead-offset"]) // 0 is no event's
			listed[offset] = true
		}
		after, done = page.Cursor, page.UpToDate
	}
	if i := slices.Index(listed[1:], false); i >= 0 {
		b.Errorf("offset %d was removed without a dead letter", i+1)
	}
}

// publishP99 publishes 100 events a second to topics of all partitions during work. It returns the 99th percentile of
// their latency in milliseconds, counted from when each was due.
func (l *scaleLoad) publishP99(work func()) float64 {
	const publishers, period = 10, 100 * time.Millisecond
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	latencies := make([][]time.Duration, publishers)
	for i := range publishers {
		wg.Go(func() {
			for due := time.Now().Add(time.Duration(i) * period / publishers); !done.Load(); due = due.Add(period) {
				<-time.After(time.Until(due))
				if status, body, err := l.nodes[i%len(l.nodes)].Post(l.b.Context(), fmt.Sprint("probe.", i), "x"); err != nil || status >= 300 {
					l.b.Errorf("publish: %d %s, %v", status, body, err)
				}
				latencies[i] = append(latencies[i], time.Since(due))
			}
		})
	}
	work()
	done.Store(true)
	wg.Wait()
	all := slices.Concat(latencies...)
	slices.Sort(all)
	return all[len(all)*99/100].Seconds() * 1000
}
