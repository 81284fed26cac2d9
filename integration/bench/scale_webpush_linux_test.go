package bench

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
)

// BenchmarkScaleWebPushUsers sends one event to each of 10,000 and of 100,000 (PUSHD_USERS) users with a device each.
// It fails if a message is missing, or if the larger run needs more than 1.5 times the CPU per message. The smaller
// size runs before and after the larger one, so that a drift in the machine's speed affects both sides.
func BenchmarkScaleWebPushUsers(b *testing.B) {
	most := size(b, "PUSHD_USERS", 100_000)
	var costs []float64
	for _, n := range []int{most / 10, most, most / 10} {
		b.Run(fmt.Sprint(n), func(b *testing.B) { costs = append(costs, notifyEachUser(b, n)) })
	}
	if len(costs) != 3 { // a run failed, or was not selected
		return
	}
	if small, large := (costs[0]+costs[2])/2, costs[1]; large > 1.5*small {
		b.Errorf("got %.0f µs of CPU per message, want at most 1.5 times the %.0f µs of the smaller runs", large, small)
	}
}

// notifyEachUser returns the CPU time of all nodes per message, from its publish to its acknowledgement.
func notifyEachUser(b *testing.B, n int) (cpuMicros float64) {
	const sample = 100
	s := pushsite.New(b, pushsite.NewKeys(b))
	s.Serve()
	s.CreateConsumer()
	l, service := &scaleLoad{b: b, nodes: s.Nodes, node: s.Nodes[0]}, s.Service(pushservice.Options{HTTP2: true, Sample: sample})
	defer l.close()
	var users []*pushsite.User
	used := l.cpu(func() { users = s.Users(service, n, pushsite.OwnTopics("user.")) })
	b.ReportMetric(used*1000/float64(n), "cpu-µs/registration")
	b.ReportMetric(l.heap(), "registered-heap-MiB")

	var peak int64
	began := time.Now()
	used = l.cpu(func() {
		s.Notify(s.Nodes[3], users, "hello")
		s.Nodes[0].WaitUpTo(5*harness.SlowWithin, "the messages", func() error {
			if peak = max(peak, resident(b, s.Nodes)); service.Counts().Accepted < n {
				return fmt.Errorf("got %+v", service.Counts())
			}
			return nil
		})
		s.Finish()
	})
	cpuMicros = used * 1000 / float64(n)
	b.ReportMetric(float64(n)/time.Since(began).Seconds(), "messages/s")
	b.ReportMetric(cpuMicros, "cpu-µs/message")
	b.ReportMetric(float64(service.Counts().Requests-n), "repeats")
	b.ReportMetric(float64(peak)/(1<<20), "peak-rss-MiB")
	b.ReportMetric(l.heap(), "heap-MiB")
	for _, u := range users {
		if got := u.Payloads(); len(got) == 0 || got[0] != "" && got[0] != u.Payload("hello") {
			b.Fatalf("%s: got %q, want its message", u.Topic, got)
		}
	}
	return cpuMicros
}

// BenchmarkScaleWebPushIsolation publishes 200 (PUSHD_RATE) events per second for each of two push services, for 20
// (PUSHD_SECONDS) seconds. One is silent, or slow to fail. The other's latency counts from when an event was due to be
// published, and its 99th percentile must be under 2 s.
func BenchmarkScaleWebPushIsolation(b *testing.B) {
	b.Run("silent", func(b *testing.B) { notifyBeside(b, pushservice.Response{Silent: true}) })
	b.Run("failing", func(b *testing.B) {
		notifyBeside(b, pushservice.Response{Status: http.StatusServiceUnavailable, Delay: 800 * time.Millisecond})
	})
}

func notifyBeside(b *testing.B, fault pushservice.Response) {
	const tick, topics = 50 * time.Millisecond, 1000
	perTick := max(size(b, "PUSHD_RATE", 200)*int(tick)/int(time.Second), 1)
	ticks := size(b, "PUSHD_SECONDS", 20) * int(time.Second/tick)
	s := pushsite.New(b, pushsite.NewKeys(b))
	s.Serve()
	s.CreateConsumer()
	healthy, faulty := s.Service(pushservice.Options{HTTP2: true}), s.Service(pushservice.Options{HTTP2: true, Sample: topics})
	served, waiting := s.Users(healthy, topics, pushsite.OwnTopics("user.healthy")), s.Users(faulty, topics, pushsite.OwnTopics("user.faulty"))
	faulty.Respond(fault)
	began := time.Now()
	due := func(round int) time.Time { return began.Add(time.Duration(round) * tick) }
	for round := range ticks {
		var users []*pushsite.User
		for i := round * perTick; i < (round+1)*perTick; i++ {
			users = append(users, waiting[i%topics], served[i%topics])
		}
		<-time.After(time.Until(due(round)))
		s.Notify(s.Nodes[round%len(s.Nodes)], users, strconv.Itoa(round))
	}
	s.WaitFinished(pushsite.PushConsumer)
	s.WaitCounts(healthy, "the healthy service's messages", func(c pushservice.Counts) bool { return c.Accepted >= ticks*perTick })

	latencies := firstArrivals(served, due)
	if len(latencies) != ticks*perTick {
		b.Fatalf("got %d messages, want %d", len(latencies), ticks*perTick)
	}
	p99 := latencies[len(latencies)*99/100]
	b.ReportMetric(latencies[len(latencies)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(p99.Seconds()*1000, "p99-ms")
	b.ReportMetric(latencies[len(latencies)-1].Seconds()*1000, "max-ms")
	b.ReportMetric(float64(s.Consumer(pushsite.RetryConsumer).Lag.Events), "pending-retries")
	b.ReportMetric(float64(s.Consumer(pushsite.RetryConsumer).DeadLetters), "dead-letters")
	b.ReportMetric(float64(resident(b, s.Nodes))/(1<<20), "rss-MiB")
	if p99 >= 2*time.Second {
		b.Errorf("got a p99 of %v, want under 2 s", p99)
	}
}

// firstArrivals returns the sorted latencies of the messages whose labels are their rounds.
func firstArrivals(users []*pushsite.User, due func(round int) time.Time) (latencies []time.Duration) {
	seen := map[string]bool{}
	for _, u := range users {
		for _, m := range u.Requests() {
			round, err := strconv.Atoi(strings.TrimPrefix(m.Payload, u.Payload("")))
			if err == nil && m.Status == http.StatusCreated && !seen[m.Payload] {
				seen[m.Payload] = true
				latencies = append(latencies, m.Received.Sub(due(round)))
			}
		}
	}
	slices.Sort(latencies)
	return latencies
}
