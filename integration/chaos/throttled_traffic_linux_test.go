//go:build ci

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

const (
	throttledBits = 512_000 // per second

	// Publishes of this size and period are about three times what such a link carries to two followers.
	trafficBytes  = 2 << 10
	trafficPeriod = 20 * time.Millisecond
	listsEvery    = 25 // publishes
)

// traffic is requests at a steady rate, which do not wait for each other.
type traffic struct {
	began   time.Time
	stop    context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards failures
	failures []failedRequest
}

type failedRequest struct {
	sent time.Duration // after the traffic began
	what string
}

// startTraffic publishes to each of some topics, and lists topics and consumers, at the nodes in turn.
func (l *lab) startTraffic(nodes []*harness.Process, topics ...string) *traffic {
	ctx, stop := context.WithCancel(l.t.Context())
	f := &traffic{began: time.Now(), stop: stop}
	data := strings.Repeat("x", trafficBytes)
	f.running.Go(func() {
		tick := time.NewTicker(trafficPeriod)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			p := nodes[i%len(nodes)]
			for _, topic := range topics {
				f.send(p, http.MethodPost, "/v1/topics/"+topic+"/events", data)
			}
			if i%listsEvery == 0 {
				f.send(p, http.MethodGet, "/v1/topics", "")
				f.send(p, http.MethodGet, "/v1/consumers", "")
			}
			<-tick.C
		}
	})
	return f
}

func (f *traffic) send(p *harness.Process, method, path, body string) {
	sent := time.Since(f.began)
	f.running.Go(func() {
		status, response, err := p.Do(context.Background(), method, path, body, "Content-Type", "text/plain")
		if err == nil && status < http.StatusMultipleChoices {
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failures = append(f.failures, failedRequest{sent, fmt.Sprintf("%s %s at %s: %d %s %v", method, path, p.Name, status, response, err)})
	})
}

// end waits for all responses. It returns how many requests failed, and the one that was sent last among those.
func (f *traffic) end() (failed int, last failedRequest) {
	f.stop()
	f.running.Wait()
	for _, failure := range f.failures {
		if failure.sent >= last.sent {
			last = failure
		}
	}
	return len(f.failures), last
}
