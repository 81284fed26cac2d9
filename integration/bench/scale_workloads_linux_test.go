package bench

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func atReplicaAndEdge(b *testing.B, run func(b *testing.B, edge bool)) {
	b.Run("replica", func(b *testing.B) { run(b, false) })
	b.Run("edge", func(b *testing.B) { run(b, true) })
}

// BenchmarkScaleIdlePatterns publishes 20,000 unrelated events beside 10,000 idle subscribers and then one event for each
// of them. It compares the CPU time of patterns with that of single topics, by the median of five rounds.
func BenchmarkScaleIdlePatterns(b *testing.B) {
	const subscribers = 10_000
	atReplicaAndEdge(b, func(b *testing.B, edge bool) {
		measure := func(selector string) float64 {
			l := newScaleLoad(b, edge)
			defer l.close()
			l.subscribeTo(subscribers, 1, `"topics":["`+selector+`"]`)
			l.rest()
			rounds := make([]float64, 5)
			for i := range rounds {
				rounds[i] = l.cpu(func() {
					l.publish(20_000, numberedTopic("other.%d"))
					l.deliver(subscribers, numberedTopic("user.%d.inbox"))
				})
			}
			slices.Sort(rounds)
			return rounds[len(rounds)/2]
		}
		single := measure("user.%d.inbox")
		b.ReportMetric(single, "topic-cpu-ms")
		b.ReportMetric(measure("user.%d.*")/single, "pattern/topic")
	})
}

// BenchmarkScaleResume compares the CPU time of resuming quiet selectors after a million other events with that of one topic.
func BenchmarkScaleResume(b *testing.B) {
	const polls = 200
	reads := []struct{ name, topics, cursor string }{
		{name: "topic", topics: "topic=q.a"},
		{name: "two-topics", topics: "topic=q.a&topic=q.b"},
		{name: "pattern", topics: "topic=q.*"},
		{name: "leading-wildcard", topics: "topic=*.a"},
	}
	atReplicaAndEdge(b, func(b *testing.B, edge bool) {
		l := newScaleLoad(b, edge, "--partitions", "1")
		defer l.close()
		l.publish(2, func(i int) string { return []string{"q.a", "q.b"}[i] })
		for i := range reads {
			reads[i].cursor = l.catchUp(reads[i].topics, "latest")
		}
		l.publish(1_000_000, func(i int) string { return fmt.Sprint("other.", i%50_000) })
		l.rest()
		used := make([]float64, len(reads))
		for range polls {
			for i, r := range reads {
				used[i] += l.cpu(func() { l.catchUp(r.topics, r.cursor) })
			}
		}
		b.ReportMetric(used[0]/polls, "topic-cpu-ms")
		for i := 1; i < len(reads); i++ {
			b.ReportMetric(used[i]/used[0], reads[i].name+"/topic")
		}
	})
}

// BenchmarkScaleExpiredTopics lets a million topics expire, and measures memory and polls before they are forgotten.
func BenchmarkScaleExpiredTopics(b *testing.B) {
	n := size(b, "PUSHD_BENCH_TOPICS", 1_000_000)
	l := newScaleLoad(b, false)
	defer l.close()
	l.node.Put("/v1/policies/job.*", `{"max_age":"5s"}`)
	old := l.catchUp("topic=job.*", "latest")
	l.publish(n, numberedTopic("job.%d"))
	<-time.After(40 * time.Second) // events stay cached for 30 s
	var last protocol.TopicInfo
	if err := l.node.GetJSON(fmt.Sprint("/v1/topics/job.", n-1), &last); err != nil || last.Events > 0 {
		b.Fatalf("got %+v, %v, want an expired topic", last, err)
	}
	b.ReportMetric(float64(resident(b, l.nodes))/(1<<20), "rss-MiB")
	b.ReportMetric(l.heap(), "heap-MiB")
	l.rest()
	b.ReportMetric(l.cpu(func() { l.catchUp("topic=job.*", "earliest") }), "empty-poll-cpu-ms")
	b.ReportMetric(l.cpu(func() { l.catchUp("topic=job.*", "-1") }), "last-poll-cpu-ms")
	b.ReportMetric(l.cpu(func() {
		b.ReportMetric(float64(len(l.node.Page("topic=job.*&limit=10&after="+old).Gaps)), "gaps/page")
	}), "gap-page-cpu-ms")
}

// BenchmarkScalePolicyChange changes policies beside 100,000 topics. It compares the CPU time of a change among 1,000
// policies with one among 10, and reports the slowest publish during changes that cover all topics.
func BenchmarkScalePolicyChange(b *testing.B) {
	const changes = 5
	l := newScaleLoad(b, false)
	defer l.close()
	l.publish(200_000, func(i int) string { return fmt.Sprintf("tenant.%d.t%d", i%2000, i%100_000) })
	change := func(pattern string) float64 {
		l.rest()
		return l.cpu(func() {
			for i := range changes {
				l.node.Put("/v1/policies/"+pattern, fmt.Sprintf(`{"max_events":%d}`, changes-i))
				l.rest()
			}
		}) / changes
	}
	l.putPolicies(0, 10)
	few := change("unused.*")
	l.putPolicies(10, 1000)
	many := change("unused.*")
	b.ReportMetric(many, "change-cpu-ms")
	b.ReportMetric(many/few, "1000/10-policies")
	b.ReportMetric(l.slowestPublish(func() { <-time.After(time.Second) }), "slowest-publish-idle-ms")
	b.ReportMetric(l.slowestPublish(func() {
		for i := range changes {
			l.node.Put("/v1/policies/**", fmt.Sprintf(`{"max_events":%d}`, changes-i))
		}
	}), "slowest-publish-ms")
}

// slowestPublish publishes continuously during work, and returns the longest latency in milliseconds.
func (l *scaleLoad) slowestPublish(work func()) (ms float64) {
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	wg.Go(func() {
		for !done.Load() {
			began := time.Now()
			if status, _, err := l.node.Post(l.b.Context(), "probe", "x"); err != nil || status >= 300 {
				l.b.Errorf("publish: %d, %v", status, err)
				return
			}
			ms = max(ms, time.Since(began).Seconds()*1000)
		}
	})
	work()
	done.Store(true)
	wg.Wait()
	return ms
}
