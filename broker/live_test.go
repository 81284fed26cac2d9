package broker

import (
	"slices"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// publishEphemeral publishes a batch of events that share their payload's memory.
func (f *fixture) publishEphemeral(topic string, n int, data []byte) {
	f.PublishBatch(f.t.Context(), slices.Repeat([]protocol.Publish{{Event: protocol.Event{Topic: topic, ID: "id", Data: data}, Ack: protocol.AckNone}}, n))
}

func TestABurstOfEphemeralEventsArrivesWholeAndBeforeLaterStoredOnes(t *testing.T) {
	for _, n := range []int{500, protocol.MaxPageEvents, protocol.MaxPageEvents + 1, 5000} {
		f := newFixture(t, 1)
		edge, _ := newEdge(t, f)
		s, want := f.subscribe("latest", "a", "**"), numberedTopics(n)
		for _, data := range want {
			edge.publishEphemeral("a", 1, []byte(data))
		}
		f.publish("a", "stored")
		f.want(s, append(want, "stored")...)
	}
}

func TestEphemeralEventsHaveNoOffset(t *testing.T) {
	f := newFixture(t, 1)
	s := f.subscribe("latest", "a")
	f.publishEphemeral("a", 1, nil)
	if got := eventsOf(t, s, 1); len(got) != 1 || got[0].Offset != 0 || got[0].Epoch != 0 {
		t.Errorf("got %+v, want one event without offset and epoch", got)
	}
}

func TestASubscriptionInheritsEachEphemeralEventOnce(t *testing.T) {
	f := newFixture(t, 1)
	old := f.subscribe("latest", "a", "b")
	f.publishEphemeral("a", 1, []byte("unsent"))
	f.publishEphemeral("b", 1, []byte("unsubscribed"))
	b, _ := old.Pull(10)
	f.publishEphemeral("a", 1, []byte("queued"))
	next := f.subscribe(b.Cursor, "a")
	f.publishEphemeral("a", 1, []byte("queued for both"))
	next.InheritLive(old, b.Items)
	f.want(next, "unsent", "queued", "queued for both")
	f.want(old, "queued", "queued for both")
}
