package simulation

import (
	"fmt"
	"testing"
	"time"
)

func TestTheBacklogOfASilentPushServiceDoesNotStopTheRetriesOfAnother(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of messages")
	}
	inPushWorld(t, 1, func(w *pushWorld) {
		var topics []string
		for i := range 40 { // so that every partition has one of the service's retry topics
			topics = append(topics, fmt.Sprint("users.", i))
			w.register(topics[i], fmt.Sprint("b.test/", i))
		}
		w.register("users.ann", "a.test/ann")
		w.reply("b.test", pushReply{after: time.Hour})
		w.reply("a.test/ann", pushReply{status: 500}, pushReply{})
		w.flood(3000, topics...)
		time.Sleep(15 * time.Second)
		w.notify("users.ann", "hi", "")
		w.within(30*time.Second, "the retry", func() bool { return len(w.received("a.test/ann")) == 2 })
		got := w.received("a.test/ann")
		t.Logf("the retry followed after %v", got[1].at.Sub(got[0].at))
	})
}
