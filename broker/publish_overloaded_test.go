package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestAnEventThatGetsOverloadedIsNotStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		list := make([]protocol.Publish, maxQueuedEvents+1)
		for i := range list {
			list[i].Event.Topic = "queued"
		}
		list[maxQueuedEvents].Event = protocol.Event{Topic: "refused", Data: []byte("first")}
		results := f.PublishBatch(t.Context(), list)
		if last, excess := results[maxQueuedEvents-1].Err, results[maxQueuedEvents].Err; last != nil || protocol.CodeOf(excess) != protocol.Overloaded {
			t.Fatalf("got %v for the last event that fits and %v for the next, want nil and %s", last, excess, protocol.Overloaded)
		}
		time.Sleep(publishTimeout)
		f.publish("refused", "retry")
		f.want(f.subscribe("earliest", "refused"), "retry")
		f.Close()
	})
}
