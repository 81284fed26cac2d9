//go:build ci

package memory

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// site is a cluster with little memory, and a user of existing topics who must not notice.
type site struct {
	*testing.T
	nodes      []*limitedNode
	processes  []*harness.Process
	partitions int

	publishing sync.RWMutex // read-locked by each batch of a load

	serial  atomic.Int64 // of the last topic or id
	stored  atomic.Int64 // events of the loads
	refused atomic.Int64 // with memory_full
	other   atomic.Int64 // failures of the loads
}

// newSite returns nodes that are not started yet, one for each limit in MiB.
func newSite(t *testing.T, partitions int, limits ...int) *site {
	s := &site{T: t, partitions: partitions}
	s.processes = harness.NewNodes(t, len(limits), append([]string{"--partitions", fmt.Sprint(partitions)}, harness.OpenFlags...)...)
	for i, p := range s.processes {
		p.Refusals = nil // there are millions
		s.nodes = append(s.nodes, limit(p, limits[i]))
	}
	t.Cleanup(func() {
		var peaks []int64
		for _, n := range s.nodes {
			peaks = append(peaks, n.peakMiB.Load())
		}
		t.Logf("peaks %v MiB; %d events stored, %d got memory_full, %d other failures", peaks, s.stored.Load(), s.refused.Load(), s.other.Load())
	})
	return s
}

func startSite(t *testing.T, partitions int, limits ...int) *site {
	s := newSite(t, partitions, limits...)
	harness.ServeCluster(s.processes)
	return s
}

func (s *site) anyNode() *harness.Process { return s.processes[rand.N(len(s.processes))] }

func (s *site) wantAlive() {
	s.Helper()
	for _, n := range s.nodes {
		n.wantAlive()
	}
}

// call sends a request of a load, whose failure is no error. It pauses after one, as clients do.
func (s *site) call(ctx context.Context, method, path, body string, header ...string) string {
	status, response, err := s.anyNode().Do(ctx, method, path, body, header...)
	text := string(response)
	refusal := `"code":"` + string(protocol.MemoryFull)
	if baseline != "" { // beside an earlier release, the code is overloaded
		refusal = "no memory for new topics"
	}
	refused := int64(strings.Count(text, refusal))
	s.refused.Add(refused)
	s.stored.Add(int64(strings.Count(text, `"epoch"`) + strings.Count(text, `"due"`)))
	if failed := err != nil || status >= http.StatusBadRequest; failed || refused > 0 {
		if refused == 0 && ctx.Err() == nil {
			s.other.Add(1)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return text
}

// publish sends a batch, each of whose lines gets a new number.
func (s *site) publish(ctx context.Context, events int, line func(n int64) string, header ...string) {
	var batch strings.Builder
	for last := s.serial.Add(int64(events)); events > 0; events-- {
		batch.WriteString(line(last-int64(events)+1) + "\n")
	}
	s.publishing.RLock()
	defer s.publishing.RUnlock()
	s.call(ctx, http.MethodPost, "/v1/events", batch.String(), append(header, "Content-Type", "application/x-ndjson")...)
}

// load is one step of a workload, which so many clients repeat.
type load struct {
	name    string
	clients int
	prepare func(*site) // may be nil
	step    func(context.Context, *site)
	finish  func(*site) // removes what prepare has made; may be nil
}

// start runs loads until stop is called.
func (s *site) start(loads ...load) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var wg sync.WaitGroup
	stop = func() {
		cancel()
		wg.Wait()
	}
	s.Cleanup(stop)
	for _, l := range loads {
		if l.prepare != nil {
			l.prepare(s)
		}
	}
	for _, l := range loads {
		for range l.clients {
			wg.Go(func() {
				for ctx.Err() == nil {
					l.step(ctx, s)
				}
			})
		}
	}
	return stop
}

// runUntil runs loads until a condition holds, while every node stays alive.
func (s *site) runUntil(what string, done func() bool, loads ...load) {
	s.Helper()
	defer s.start(loads...)()
	s.processes[0].WaitUpTo(15*time.Minute, what, func() error {
		s.wantAlive()
		if done() {
			return nil
		}
		return fmt.Errorf("%d events are stored", s.stored.Load())
	})
}

func (s *site) runFor(d time.Duration, loads ...load) {
	s.Helper()
	began := time.Now()
	s.runUntil("the end of the load", func() bool { return time.Since(began) >= d }, loads...)
}

func (s *site) runUntilRefused(loads ...load) {
	s.Helper()
	before := s.refused.Load()
	s.runUntil("memory_full", func() bool { return s.refused.Load() > before }, loads...)
}

// wantRecovery removes what the loads have stored, and waits until new topics are accepted in every partition.
func (s *site) wantRecovery() {
	s.Helper()
	node := s.processes[0]
	node.Put("/v1/policies/flood.**", `{"max_age":"1s"}`)
	for i := range scheduledTopics {
		node.Wait("a deletion", func() error {
			status, body, err := node.Do(s.Context(), http.MethodDelete, fmt.Sprint("/v1/topics/later.", i), "")
			if err == nil && status >= http.StatusInternalServerError {
				err = fmt.Errorf("status %d: %s", status, body)
			}
			return err
		})
	}
	node.WaitUpTo(5*time.Minute, "new topics", func() error {
		s.wantAlive()
		for range 4 * s.partitions {
			status, body, err := node.Post(s.Context(), fmt.Sprint("fresh.", s.serial.Add(1)), "x")
			if err != nil || status >= http.StatusBadRequest {
				return fmt.Errorf("status %d, %v: %s", status, err, body)
			}
		}
		return nil
	})
}

const bystanderTopics = 6

// addBystander publishes to existing topics, and subscribes to them. check stops that, and fails unless every publish has
// succeeded and every event has arrived once and in order.
func (s *site) addBystander() (check func()) {
	for i := range bystanderTopics {
		s.processes[0].Store(fmt.Sprint("calm.", i), "first")
	}
	c := harness.NewPatientClient(s, s.processes, 0, harness.SlowWithin)
	ctx, cancel := context.WithCancel(s.Context())
	var latencies []time.Duration
	var received atomic.Int64
	var publisher, subscriber sync.WaitGroup
	stopped := make(chan struct{})
	publisher.Go(func() { latencies = s.publishCalmly(ctx, c, stopped) })
	subscriber.Go(func() { s.receiveCalmly(ctx, c, &received) })
	s.Cleanup(func() {
		cancel()
		publisher.Wait()
		subscriber.Wait()
	})
	return func() {
		s.Helper()
		close(stopped)
		publisher.Wait()
		s.processes[0].WaitFor("the bystander's events", func() bool { return received.Load() == int64(bystanderTopics+len(latencies)) })
		cancel()
		slices.Sort(latencies)
		s.Logf("the bystander's %d publishes: median %v, p99 %v", len(latencies), latencies[len(latencies)/2], latencies[len(latencies)*99/100])
	}
}

func (s *site) publishCalmly(ctx context.Context, c *client.Client, stopped chan struct{}) (latencies []time.Duration) {
	for i := 0; ; i++ {
		began := time.Now()
		_, err := c.Publish(ctx, fmt.Sprint("calm.", i%bystanderTopics), []byte("x"))
		if err != nil && ctx.Err() == nil {
			s.Errorf("the bystander's publish: %v", err)
		}
		latencies = append(latencies, time.Since(began))
		select {
		case <-time.After(50 * time.Millisecond):
		case <-stopped:
			return latencies
		case <-ctx.Done():
			return latencies
		}
	}
}

func (s *site) receiveCalmly(ctx context.Context, c *client.Client, received *atomic.Int64) {
	subscription, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"calm.*"}, After: "earliest"})
	if err != nil {
		s.Errorf("the bystander's subscription: %v", err)
		return
	}
	defer subscription.Close()
	last := map[string]uint64{}
	for e, err := range subscription.All(ctx) {
		if ctx.Err() != nil {
			return
		}
		if err != nil || e.Offset != last[e.Topic]+1 {
			s.Errorf("the bystander got offset %d of %s after %d, and the error %v", e.Offset, e.Topic, last[e.Topic], err)
			return
		}
		last[e.Topic] = e.Offset
		received.Add(1)
	}
}
