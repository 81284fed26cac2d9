package peers

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol/client"
)

const (
	otherRate   = 150             // events per second, of all other users together
	otherTopics = 8               // per node
	otherGrace  = 5 * time.Second // for events that are in flight when the workload ends
)

// otherUsers publish at a fixed rate, and receive their own events at the same nodes.
type otherUsers struct {
	run        int64 // distinguishes the topics of successive measurements
	publishers []*client.Publisher

	mu       sync.Mutex
	due      map[int]time.Time // of the events that have not arrived, by number
	took     rig.Latencies
	measured atomic.Bool // false during the warm-up
}

// beside runs a workload, and returns the latencies of other users meanwhile. Each runs from when the event was due to
// when it was received, so a stalled publisher hides nothing. An event that never arrives counts with its final age.
func (t *trial) beside(at []*peer.Agent, workload func()) (others report.Tail) {
	t.Helper()
	u := &otherUsers{run: crowd.Numbered.Add(1), due: map[int]time.Time{}}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for i, a := range at {
		c := a.Client(t.B)
		options := client.SubscribeOptions{Transport: client.WebSocket}
		for topic := range otherTopics {
			options.Topics = append(options.Topics, u.topic(i, topic))
		}
		sub, err := c.Subscribe(ctx, options)
		rig.Must(t.B, err)
		wg.Go(func() { u.receive(ctx, sub) })
		p := c.Publisher()
		defer p.Close()
		u.publishers = append(u.publishers, p)
	}
	publishing, stop := context.WithCancel(ctx)
	defer stop()
	wg.Go(func() { u.publish(ctx, publishing.Done(), &wg) })
	time.Sleep(time.Second) // connects the publishers and creates the topics
	u.measured.Store(true)
	var nodes []*proc.Process
	for _, a := range at {
		nodes = append(nodes, a.Process)
	}
	others.Noise.Watch(t.B, filepath.Dir(at[0].DataDir), nodes, workload)
	stop()
	others.Took = u.finish()
	if len(others.Took) == 0 {
		t.Fatal("the workload ended before other users had published")
	}
	return others
}

func (u *otherUsers) topic(node, n int) string {
	return fmt.Sprintf("other.%d.%d.%d", u.run, node, n%otherTopics)
}

func (u *otherUsers) publish(ctx context.Context, stop <-chan struct{}, wg *sync.WaitGroup) {
	for n, due := 0, time.Now(); ; n++ {
		due = due.Add(time.Second / otherRate)
		select {
		case <-stop:
			return
		case <-time.After(time.Until(due)):
		}
		if u.measured.Load() {
			u.mu.Lock()
			u.due[n] = due
			u.mu.Unlock()
		}
		node := n % len(u.publishers)
		e := client.Event{Topic: u.topic(node, n/len(u.publishers)), ContentType: "text/plain", Data: fmt.Appendf(nil, "%0128d", n)}
		wg.Go(func() { _, _ = u.publishers[node].Publish(ctx, e) }) // a failure shows as an event that never arrives
	}
}

func (u *otherUsers) receive(ctx context.Context, sub *client.Subscription) {
	defer sub.Close()
	for e, err := range sub.All(ctx) {
		if err != nil {
			return
		}
		n, _ := strconv.Atoi(string(e.Data))
		u.mu.Lock()
		if due, ok := u.due[n]; ok {
			u.took = append(u.took, time.Since(due))
			delete(u.due, n)
		}
		u.mu.Unlock()
	}
}

// finish waits for the events in flight.
func (u *otherUsers) finish() rig.Latencies {
	u.mu.Lock()
	defer u.mu.Unlock()
	for began := time.Now(); len(u.due) > 0 && time.Since(began) < otherGrace; {
		u.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
		u.mu.Lock()
	}
	for _, due := range u.due {
		u.took = append(u.took, time.Since(due))
	}
	clear(u.due)
	return u.took
}
