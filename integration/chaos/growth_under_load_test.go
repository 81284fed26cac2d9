package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// TestGrowthWhilePublishing lets a node with history get two others while events
// are published: how long it takes, and how much it slows publishers down.
// PUSHD_CHAOS=long makes it 1 GiB of history and 50 publishers.
func TestGrowthWhilePublishing(t *testing.T) {
	history, publishers, size := 2_000, 5, 4<<10
	if harness.LongChaos() {
		history, publishers = 1<<30/size, 50
	}
	first := harness.StartNode(t, "n1")
	first.Put("/v1/policies/**", `{"max_events":10000000,"max_bytes":10000000000}`)
	harness.PublishMany(t, first, history, 128, size)
	load := harness.NewLoad(t)
	socket := harness.NewTestClient(t, []*harness.Process{first}, 0).Publisher()
	defer socket.Close()
	for i := range publishers {
		load.Publish(fmt.Sprint("growth.", i), 1, func(list []client.Event) error {
			<-time.After(10 * time.Millisecond)
			_, err := socket.Publish(t.Context(), list[0])
			return err
		})
	}
	perSecond := func() int64 {
		before := load.Acked.Load()
		<-time.After(time.Second)
		return load.Acked.Load() - before
	}
	before, began := perSecond(), time.Now()
	slowest := before
	nodes := []*harness.Process{first, harness.StartNode(t, "n2", "join", first.Gossip), harness.StartNode(t, "n3", "join", first.Gossip)}
	for slices.ContainsFunc(nodes, func(p *harness.Process) bool { return !current(p, 3) }) {
		slowest = min(slowest, perSecond())
		if time.Since(began) > 5*time.Minute {
			t.Fatal("replicas are not up to date within five minutes")
		}
	}
	t.Logf("%d MiB of history: three replicas of everything after %v; %d events/s before, %d in the slowest second", history*size>>20, time.Since(began).Round(time.Millisecond), before, slowest)
	published := harness.Total(load.Stop())
	for _, p := range nodes {
		p.Wait("all events", func() error {
			if n := len(p.Everything("growth.*")); n != published {
				return fmt.Errorf("%d of %d", n, published)
			}
			return nil
		})
	}
}

// current says whether every partition has n voters that are up to date.
func current(p *harness.Process, n int) bool {
	s, err := p.Status()
	for _, part := range s.Partitions {
		current := 0
		for _, r := range part.Replicas {
			if r.Voter && r.Current {
				current++
			}
		}
		if current < n {
			return false
		}
	}
	return err == nil && len(s.Partitions) > 0
}
