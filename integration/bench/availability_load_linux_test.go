//go:build ci

package bench

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

const (
	plainPublishers = 8
	plainTopics     = 64
	plainPause      = 20 * time.Millisecond
)

// plainLoad is publishers that send each event once, without an id. Its type identifies an event.
type plainLoad struct {
	b     *testing.B
	front *harness.Process
	stop  func()

	mu      sync.Mutex // guards what follows
	phase   string
	slowest map[string]time.Duration // by phase
	acked   []string
	failed  int
}

func startPlainLoad(b *testing.B, front *harness.Process) *plainLoad {
	front.Put("/v1/policies/plain.*", `{"max_events":1000000}`)
	ctx, cancel := context.WithCancel(b.Context())
	var publishers sync.WaitGroup
	l := &plainLoad{b: b, front: front, slowest: map[string]time.Duration{}}
	l.stop = func() {
		cancel()
		publishers.Wait()
	}
	b.Cleanup(l.stop)
	for first := range plainPublishers {
		publishers.Go(func() {
			for n := first; ctx.Err() == nil; n += plainPublishers {
				l.publish(n)
				<-time.After(plainPause)
			}
		})
	}
	return l
}

func (l *plainLoad) enter(phase string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.phase = phase
}

func (l *plainLoad) publish(n int) {
	began, event := time.Now(), fmt.Sprint("e", n)
	status, response, err := l.front.Post(context.Background(), fmt.Sprint("plain.", n%plainTopics), scaleMark, "Pushd-Event-Type", event)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.phase != "" {
		l.slowest[l.phase] = max(l.slowest[l.phase], time.Since(began))
	}
	if err == nil && status == http.StatusCreated {
		l.acked = append(l.acked, event)
		return
	}
	l.failed++
	l.b.Errorf("%s: got %d %s and %v, want 201", l.phase, status, response, err)
}

// finish stops the publishers, compares their events with the stored ones, and reports.
func (l *plainLoad) finish() {
	l.stop()
	stored := map[string]int{}
	events := l.front.Everything("plain.*")
	for _, e := range events {
		stored[e.Type]++
	}
	for _, event := range l.acked {
		if stored[event] != 1 {
			l.b.Fatalf("got event %s %d times, want once", event, stored[event])
		}
	}
	l.b.ReportMetric(float64(len(l.acked)+l.failed), "publishes")
	l.b.ReportMetric(float64(l.failed), "failed")
	l.b.ReportMetric(float64(len(events)-len(stored)), "stored-twice")
	for phase, took := range l.slowest {
		l.b.ReportMetric(float64(took.Milliseconds()), phase+"-slowest-ms")
	}
}
