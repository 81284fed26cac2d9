package bench

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// BenchmarkCPUBesideRemovals compares a node's CPU time with that of the program in PUSHD_BASELINE, while 2,000 jobs await a
// retry and an event is removed every second. The control is a second node of that program.
func BenchmarkCPUBesideRemovals(b *testing.B) {
	baseline := startWithRemovals(b, baselineProgram(b))
	for name, program := range map[string]string{"this": harness.Binary, "control": baselineProgram(b)} {
		other := startWithRemovals(b, program)
		compareCPU(b, [2]*scaleLoad{other, baseline}, []cpuWorkload{
			{name + "-publish", func(l *scaleLoad) { l.postAtEveryNode(2000) }},
			{name + "-job", func(l *scaleLoad) {
				l.publish(20_000, func(i int) string { return fmt.Sprint("jobs.", i%100) })
				l.settleJobs(20_000, 0)
			}},
		})
	}
}

func startWithRemovals(b *testing.B, program string) *scaleLoad {
	const waiting = 2000
	p := harness.NewNode(b, "n1")
	p.Program = program
	p.Serve()
	l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
	p.Wait("support for consumers", func() error { return p.Check("/v1/consumers") })
	p.Put("/v1/consumers/jobs", `{"topics":["jobs.*"]}`)
	l.publish(waiting, numberedTopic("jobs.failed%d"))
	l.settleJobs(waiting, time.Hour)
	ctx, stop := context.WithCancel(context.Background())
	var removing sync.WaitGroup
	removing.Go(func() { removeEverySecond(ctx, p) })
	b.Cleanup(func() {
		stop()
		removing.Wait()
	})
	return l
}

// removeEverySecond alternates between erasures and deletions.
func removeEverySecond(ctx context.Context, p *harness.Process) {
	tick := time.Tick(time.Second)
	for i := 0; ctx.Err() == nil; i++ {
		stored := p.Store(fmt.Sprint("removed.", i), "x")
		if i%2 == 0 {
			eraseAt(p, stored.Topic, stored.Epoch, stored.Offset)
		} else {
			p.Change(http.MethodDelete, "/v1/topics/"+stored.Topic, "")
		}
		<-tick
	}
}

// settleJobs pulls n jobs, and acknowledges them unless they are to be retried after a delay.
func (l *scaleLoad) settleJobs(n int, delay time.Duration) {
	ctx, worker := l.b.Context(), harness.NewTestClient(l.b, l.nodes, 0)
	for n > 0 {
		pulled, err := worker.Pull(ctx, "jobs", client.PullOptions{Limit: protocol.MaxPullEvents, Wait: 10 * time.Second})
		if err != nil || len(pulled.Events) == 0 {
			l.b.Fatalf("got no job and %v, want %d more", err, n)
		}
		var receipts []string
		for _, e := range pulled.Events {
			receipts = append(receipts, e.Receipt)
		}
		if delay > 0 {
			_, err = worker.Nack(ctx, "jobs", receipts, client.NackOptions{Delay: delay})
		} else {
			_, err = worker.Ack(ctx, "jobs", receipts)
		}
		if err != nil {
			l.b.Fatal(err)
		}
		n -= len(receipts)
	}
}

// BenchmarkErasureBesideRetries stores 100,000 retries of Web Push. It then reports the slowest of eight concurrent erasures
// at a storage node, at an edge node, and at that node right after a restart.
func BenchmarkErasureBesideRetries(b *testing.B) {
	const events, together = 100, 8
	s := pushsite.New(b, pushsite.NewKeys(b))
	s.Serve()
	s.CreateConsumer()
	service := s.Service(pushservice.Options{HTTP2: true, Sample: 1000})
	service.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	users := s.Users(service, 1000, pushsite.OwnTopics("user."))
	for i := range events {
		s.Notify(s.Nodes[0], users, fmt.Sprint(i))
	}
	s.Nodes[0].WaitUpTo(5*harness.SlowWithin, "the retries", func() error {
		if stored := s.Consumer(pushsite.RetryConsumer).Lag.Events; stored < uint64(events*len(users)) {
			return fmt.Errorf("got %d", stored)
		}
		return nil
	})
	slowest := func(p *harness.Process, offset uint64) float64 {
		took := make([]float64, together)
		var erasing sync.WaitGroup
		for i, u := range users[:together] {
			var info protocol.TopicInfo
			s.Decode(s.Want(p, http.StatusOK, "GET /v1/topics/"+u.Topic), &info)
			erasing.Go(func() {
				began := time.Now()
				eraseAt(p, u.Topic, info.Epoch, offset)
				took[i] = time.Since(began).Seconds() * 1000
			})
		}
		erasing.Wait()
		return slices.Max(took)
	}
	edge := s.Nodes[3]
	b.ReportMetric(slowest(s.Nodes[0], 1), "storage-ms")
	b.ReportMetric(slowest(edge, 50), "edge-ms")
	edge.Stop()
	edge.Serve()
	b.ReportMetric(slowest(edge, 100), "restarted-edge-ms")
}
