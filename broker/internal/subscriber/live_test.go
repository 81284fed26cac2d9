package subscriber

import (
	"slices"
	"testing"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

func TestOnlyStalledSubscribersLoseEphemeralEvents(t *testing.T) {
	const size, published = 1 << 20, 40
	for stalled, kept := range map[int]int{1: maxLiveBytes/size - 1, 5: maxNodeLiveBytes/size - 1 - 10} {
		f, data := newFixture(t, 1), make([]byte, size)
		all := []*Subscription{f.subscribe("latest", "a"), f.subscribe("latest", "a")}
		for _, topic := range numberedTopics(stalled) {
			all = append(all, f.subscribe("latest", topic))
			f.publishEphemeral(topic, published, data)
		}
		f.publishEphemeral("a", 10, data)
		if got, _ := drain(t, all[0], 1); len(got) != 10 {
			t.Errorf("beside %d stalled subscribers: got %d events, want 10", stalled, len(got))
		}
		if got, want := f.readers.live.dropped.Load(), uint64(stalled*published-kept); got != want {
			t.Errorf("%d stalled subscribers: got %d drops, want %d", stalled, got, want)
		}
		for _, s := range all {
			s.Close()
		}
		if l := &f.readers.live; l.bytes != 0 || len(l.holders) != 0 || l.waiting.Len() != 0 {
			t.Errorf("got %d bytes in %d queues after Close, want none", l.bytes, l.waiting.Len())
		}
	}
}

func TestAFloodOfEphemeralEventsDoesNotStarveStoredOnes(t *testing.T) {
	f, data := newFixture(t, 1), make([]byte, replica.MaxReadBytes)
	s := f.subscribe("latest", "a")
	f.publish("a", "stored")
	for range maxLivePulls {
		f.publishEphemeral("a", 2, data)
		if slices.ContainsFunc(eventsOf(t, s, 10), func(e protocol.Event) bool { return e.Offset == 1 }) {
			return
		}
	}
	t.Errorf("got no stored event in %d pulls", maxLivePulls)
}
