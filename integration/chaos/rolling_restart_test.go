package chaos

import (
	"bufio"
	"crypto/rand"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// TestARollingRestartUnderLoadLosesNothingAndRepeatsNothing restarts each of three nodes.
func TestARollingRestartUnderLoadLosesNothingAndRepeatsNothing(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	harness.RollUnderLoad(t, nodes, nodes, func(_ int, p *harness.Process) {
		p.Serve()
		p.WaitReplicas(3)
	})
}

// TestNodesThatDrainTogetherShareWhatTheOthersTakeOver has two of three nodes
// stop at once: the third one takes their clients over no faster than those of
// one.
func TestNodesThatDrainTogetherShareWhatTheOthersTakeOver(t *testing.T) {
	t.Parallel()
	const each, rate = 1200, 2000 // clients of a node; that another one takes over in a second
	nodes := harness.StartCluster(t, 3)
	stopping := nodes[:2]
	var moved []chan time.Time
	for _, p := range stopping {
		c := harness.GatherBy(t, p, "sse", each, func(int) string { return "topic=storm" })
		for _, in := range c.In {
			at := make(chan time.Time, 1)
			moved = append(moved, at)
			c.Readers.Go(func() { at <- untilDrain(in) })
		}
	}
	began := time.Now()
	for _, p := range stopping {
		p.Terminate()
	}
	var took time.Duration // until the last one was told
	for i, at := range moved {
		when := <-at
		if when.IsZero() {
			t.Fatalf("stream %d ended without being told to move", i)
		}
		took = max(took, when.Sub(began))
	}
	least := time.Duration(len(moved)) * time.Second / rate
	t.Logf("%d streams told to move in %v", len(moved), took.Round(time.Millisecond))
	if took < least*9/10 {
		t.Errorf("%d streams were told to move within %v, want them spread over %v", len(moved), took, least)
	}
	for _, p := range stopping {
		<-p.Exited
	}
}

// untilDrain reads a stream until it is told when to come back, zero if it ends
// before.
func untilDrain(stream *bufio.Reader) time.Time {
	retry := false
	for {
		line, err := stream.ReadString('\n')
		switch {
		case err != nil:
			return time.Time{}
		case strings.HasPrefix(line, "retry:"):
			retry = true
		case strings.HasPrefix(line, "event: pushd.drain") && retry:
			return time.Now()
		case line == "\n":
			retry = false // that was another event's
		}
	}
}

func TestADrainingNodeIsUnreadyBeforeItTurnsClientsAway(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	p := nodes[1]
	probe := time.NewTicker(time.Second) // the node waits for the next one up to three times as long
	defer probe.Stop()
	p.WaitReady()
	<-probe.C
	_ = p.Check("/readyz")
	p.Terminate()
	refused, served := 0, atomic.Int32{}
	var publishers sync.WaitGroup // which hold up no probe
	for range probe.C {
		status, _, err := p.Do(t.Context(), http.MethodGet, "/readyz", "")
		if err != nil {
			break
		}
		if status != http.StatusServiceUnavailable {
			continue
		}
		if refused++; refused > 2 {
			continue // it may end now
		}
		publishers.Go(func() {
			if p.TryPublish("drain.me", rand.Text()) {
				served.Add(1)
			}
		})
	}
	publishers.Wait()
	if refused < 3 || served.Load() < 2 {
		t.Errorf("got %d refusals of readiness and %d publishes taken meanwhile, want at least 3 and 2", refused, served.Load())
	}
	<-p.Exited
}
