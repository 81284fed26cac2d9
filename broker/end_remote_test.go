package broker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func ephemeralTo(topics ...string) (list []protocol.Publish) {
	for _, topic := range topics {
		list = append(list, protocol.Publish{Event: protocol.Event{Topic: topic}, Ack: protocol.AckNone})
	}
	return list
}

func TestANodeWithoutAReplicaRejectsEphemeralEventsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2)
		edge, _ := newEdge(t, f)
		check := func(ended string) {
			t.Helper()
			list := ephemeralTo("a", "b", "c", "a", "d")
			for i, r := range edge.PublishBatch(t.Context(), list) {
				topic := list[i].Event.Topic
				if topic == ended && protocol.CodeOf(r.Err) != protocol.TopicEnded || topic != ended && (r.Err != nil || r.Topic != topic) {
					t.Errorf("%s while %q has ended: got %+v", topic, ended, r)
				}
			}
		}
		check("")
		endTopic(f, "a")
		check("a")
		if err := f.DeleteTopic(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		check("")
	})
}

// mutePeers never respond to a call.
type mutePeers struct{ Peers }

func (mutePeers) Call(ctx context.Context, _ string, _ uint8, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestEphemeralEventsNeedNoReachableReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		edge := newNode(t, Options{Self: "edge", Peers: mutePeers{&directPeers{to: f.Broker}}})
		defer edge.Close()
		edge.SetCatalog(f.catalog.Load())
		began := time.Now()
		for range 100 {
			if r := edge.PublishBatch(t.Context(), ephemeralTo("a"))[0]; r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("100 publishes waited %v, want at most one timeout", waited)
		}
	})
}
