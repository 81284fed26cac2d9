package simulation

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/raftstore/disk"
)

func TestANodeThatLagsTakesNoNewEventForOneOfADeletedTopic(t *testing.T) {
	inPushWorld(t, simFounders, func(w *pushWorld) {
		const lagging = 2
		w.notify("users.ann", "old", "")
		old := w.epochOf("users.ann")
		w.must(http.MethodDelete, "/v1/topics/users.ann", "")
		time.Sleep(time.Second)
		w.Cut(0, lagging)
		w.Cut(1, lagging)
		time.Sleep(10 * time.Second)
		w.notify("users.ann", "new", "")
		epoch := w.epochOf("users.ann")
		time.AfterFunc(100*time.Millisecond, w.Heal)
		removal, _ := w.node(lagging).Broker.RemovalOf(w.Context(), "users.ann", epoch, 1) // an error loses no retry
		if removal != (broker.Removal{}) {
			w.Errorf("got %+v for a retained event", removal)
		}
		time.Sleep(10 * time.Second)
		removal, err := w.node(lagging).Broker.RemovalOf(w.Context(), "users.ann", old, 1)
		if err != nil || !removal.Deleted {
			w.Errorf("got %+v and %v for the deleted event", removal, err)
		}
	})
}

func TestASlowDiskLosesNoRetryOfAReusedTopic(t *testing.T) {
	inPushWorld(t, simFounders, func(w *pushWorld) {
		const users, slow = 12, 2
		var delays [simFounders]syncDelay
		w.wrapFS = func(i int, fs disk.FS) disk.FS { return delayedFS{fs, &delays[i]} }
		w.Stop(slow)
		w.Start(slow)
		time.Sleep(20 * time.Second)
		for i := range users {
			topic, device := fmt.Sprint("users.", i), fmt.Sprint("a.test/", i)
			w.register(topic, device)
			w.reply(device, pushReply{}, pushReply{status: 503, retryAfter: "1"}, pushReply{})
			w.notify(topic, "old", "")
			w.finish(time.Minute)
			w.must(http.MethodDelete, "/v1/topics/"+topic, "")
		}
		delays[slow].set(300 * time.Millisecond)
		for i := range users {
			w.notify(fmt.Sprint("users.", i), "new", "")
			time.Sleep(3 * time.Second)
		}
		delays[slow].set(0)
		w.finish(5 * time.Minute)
		for i := range users {
			w.wantRequests(fmt.Sprint("a.test/", i), 3)
		}
	})
}
