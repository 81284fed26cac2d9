package broker

import (
	"context"
	"sync"
	"testing"
)

func (f *fixture) replayLag(t *testing.T, epoch uint64, after string, meanwhile func()) uint64 {
	t.Helper()
	q := ConsumerQuery{ID: "replay", Topics: []string{"a"}, Begin: true, Bounded: true, Epoch: epoch, After: after}
	if _, err := f.Consumer(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	meanwhile()
	info, err := f.Consumer(t.Context(), ConsumerQuery{ID: q.ID, Topics: q.Topics})
	if err != nil {
		t.Fatal(err)
	}
	return info.Events
}

func TestAReplayOfAnEmptyPartitionLeavesOutItsFirstEvent(t *testing.T) {
	f := newFixture(t, 1)
	if got := f.replayLag(t, 1, "earliest", func() { f.publish("a", "later") }); got != 0 {
		t.Errorf("the replay has %d events, want none", got)
	}
}

func TestAReplayAfterTheLatestEventLeavesOutConcurrentPublishes(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "earlier")
	ctx, stop := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer stop()
	for range 4 {
		publishers.Go(func() {
			for ctx.Err() == nil {
				f.publish("a", "concurrent")
			}
		})
	}
	for epoch := uint64(1); epoch <= 300; epoch++ {
		if got := f.replayLag(t, epoch, "latest", func() {}); got != 0 {
			t.Fatalf("replay %d has %d events, want none", epoch, got)
		}
	}
}
