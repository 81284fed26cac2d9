package simulation

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestEventHeadersBecomeThoseOfThePushRequest(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/ann")
		w.register("users.bob", "a.test/bob")
		const options = "header.push-ttl=90s&header.push-urgency=high&header.push-collapse=order+7"
		w.notify("users.ann", `say "hi"`, "")
		w.reply("a.test/ann", pushReply{status: 429, retryAfter: "30"}, pushReply{})
		w.notify("users.ann", strings.Repeat("x", 3993), options)
		w.notify("users.bob", "", options)
		w.finish(time.Minute)
		ann, bob := w.wantRequests("a.test/ann", 3), w.wantRequests("a.test/bob", 1)
		for i, want := range []struct {
			payload, ttl int
			urgency      string
		}{{8, 86400, ""}, {3993, 90, "high"}, {3993, 60, "high"}} {
			h := ann[i].header
			if ttl, _ := strconv.Atoi(h.Get("TTL")); ann[i].payload != want.payload || ttl > want.ttl || ttl < want.ttl-2 || h.Get("Urgency") != want.urgency {
				t.Errorf("request %d: got %d bytes and %v, want %+v", i, ann[i].payload, h, want)
			}
			if h.Get("Authorization") != bob[0].header.Get("Authorization") {
				t.Errorf("request %d has another VAPID token, want one for the service", i)
			}
		}
		topics := []string{ann[0].header.Get("Topic"), ann[1].header.Get("Topic"), ann[2].header.Get("Topic"), bob[0].header.Get("Topic")}
		if topics[0] != "" || len(topics[1]) != 32 || topics[2] != topics[1] || topics[3] == topics[1] {
			t.Errorf("got the Topic headers %q, want none, one of 32 characters twice, and another", topics)
		}
	})
}

func TestEventsThatCannotBeSentAreDeadLetteredOnlyIfADeviceWantsThem(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/ann")
		for _, topic := range []string{"users.nobody", "users.ann"} {
			w.notify(topic, strings.Repeat("x", 3994), "")
			for _, query := range []string{"push-ttl=-1", "push-ttl=soon", "push-urgency=urgent"} {
				w.notify(topic, "hi", "header."+query)
			}
		}
		w.notify("users.ann", "typing", "ack=none")
		w.must(http.MethodPost, "/v1/topics/users.ann/end", "")
		w.finish(5 * time.Second)
		w.wantDead("webpush", "3994 bytes", "not negative", "push-ttl", "push-urgency")
		if w.wantRequests("a.test/ann", 0); len(w.devices("users.ann")) != 1 {
			t.Error("the device was removed")
		}
	})
}

func TestADeviceGetsNoEventThatHasExpiredOrPrecedesItsRegistration(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.notify("users.ann", "old", "")
		time.Sleep(3 * time.Second)
		w.notify("users.ann", "recent", "")
		w.notify("users.ann", "short-lived", "header.push-ttl=10s")
		time.Sleep(3 * time.Second)
		w.register("users.ann", "a.test/ann")
		time.Sleep(10 * time.Second)
		w.register("users.ann", "a.test/ann")
		w.must(http.MethodPost, "/v1/consumers/webpush/replay", `{"after":"earliest"}`)
		w.finish(5 * time.Second)
		if got := w.wantRequests("a.test/ann", 1); got[0].payload != len("recent") {
			t.Errorf("got a payload of %d bytes, want the recent event", got[0].payload)
		}
		w.wantDead("webpush", "TTL of 10s expired")
	})
}

func TestEachFailureIsRetriedForItsDeviceAlone(t *testing.T) {
	for name, c := range map[string]struct {
		script   []pushReply
		requests int
		apart    time.Duration // the first two, at least
		removed  bool
		dead     string
	}{
		"404":            {script: []pushReply{{status: 404}}, requests: 1, removed: true},
		"410 at a retry": {script: []pushReply{{status: 500}, {status: 410}}, requests: 2, removed: true},
		"backoff":        {script: []pushReply{{status: 502}, {status: 408}, {}}, requests: 3, apart: time.Second},
		"timeout":        {script: []pushReply{{after: time.Hour}, {}}, requests: 2, apart: 10 * time.Second},
		"broken":         {script: []pushReply{{broken: true}, {status: 307}, {}}, requests: 3},
		"attempts":       {script: []pushReply{{status: 429, retryAfter: "3"}}, requests: 8, apart: 3 * time.Second, dead: "429"},
		"throttled":      {script: []pushReply{{status: 406}, {status: 406}, {}}, requests: 3, apart: time.Second},
		"refused twice":  {script: []pushReply{{status: 403}}, requests: 2, dead: "403 Forbidden"},
		"refused once":   {script: []pushReply{{status: 503}, {status: 401}, {}}, requests: 3},
		"refused later":  {script: []pushReply{{status: 503}, {status: 400}}, requests: 3, dead: "400"},
		"beyond the TTL": {script: []pushReply{{status: 503, retryAfter: "3600"}}, requests: 1, dead: "TTL of 30s expired"},
	} {
		t.Run(name, func(t *testing.T) {
			inPushWorld(t, 1, func(w *pushWorld) {
				failing := w.register("users.ann", "a.test/failing")
				w.register("users.ann", "a.test/sound")
				w.reply("a.test/failing", c.script...)
				w.notify("users.ann", "hi", "header.push-ttl=30s")
				w.finish(40 * time.Second)
				w.wantRequests("a.test/sound", 1)
				if got := w.wantRequests("a.test/failing", c.requests); c.apart > 0 && got[1].at.Sub(got[0].at) < c.apart {
					t.Errorf("got the retry after %v, want at least %v", got[1].at.Sub(got[0].at), c.apart)
				}
				if removed := len(w.devices("users.ann")) == 1; removed != c.removed {
					t.Errorf("the device is removed: got %t, want %t", removed, c.removed)
				}
				if w.wantDead("webpush"); c.dead == "" {
					w.wantDead("webpush-retry")
					return
				}
				w.wantDead("webpush-retry", c.dead)
				w.wantDead("webpush-retry", "device "+failing.ID+" of topic users.ann")
			})
		})
	}
}

func TestAMessageIsDeadLetteredWhenItsTTLEndsDuringABackoff(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/ann")
		w.reply("a.test/ann", pushReply{status: 503})
		w.notify("users.ann", "hi", "header.push-ttl=12s")
		time.Sleep(14 * time.Second)
		w.wantDead("webpush-retry", "TTL of 12s expired")
	})
}

func TestTheLastSecondOfATTLIsNotSentAsZero(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/ann")
		w.notify("users.ann", "hi", "header.push-ttl=900ms")
		w.finish(5 * time.Second)
		if got := w.wantRequests("a.test/ann", 1)[0].header.Get("TTL"); got != "1" {
			t.Errorf("got the TTL %s, want 1", got)
		}
	})
}

func TestRedeliveriesAndReplaysGetTheirOwnRetries(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/ann")
		w.reply("a.test/ann", pushReply{status: 403}, pushReply{status: 403}, pushReply{}, pushReply{status: 500}, pushReply{})
		w.notify("users.ann", "hi", "")
		w.finish(5 * time.Second)
		w.must(http.MethodPost, "/v1/consumers/webpush-retry/dead-letters/redeliver", "")
		w.finish(5 * time.Second)
		w.wantRequests("a.test/ann", 3)
		w.must(http.MethodPost, "/v1/consumers/webpush/replay", `{"after":"earliest"}`)
		w.finish(10 * time.Second)
		w.wantRequests("a.test/ann", 5)
	})
}

// flood publishes events to topics in turn.
func (w *pushWorld) flood(events int, topics ...string) {
	w.Helper()
	list := make([]protocol.Publish, events)
	for i := range list {
		list[i].Event = protocol.Event{Topic: topics[i%len(topics)], Data: []byte("x")}
	}
	for _, r := range w.node(w.up()[0]).Broker.PublishBatch(w.Context(), list) {
		if r.Err != nil {
			w.Fatal(r.Err)
		}
	}
}

func TestNoDeliveryBeginsAfterItsDeviceIsRemoved(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.crowd", "a.test/crowd")
		w.register("users.ann", "a.test/waiting")
		w.register("users.ann", "b.test/retried")
		w.reply("a.test/crowd", pushReply{after: 900 * time.Millisecond})
		w.reply("b.test", pushReply{status: 500})
		w.flood(64, "users.crowd")
		time.Sleep(250 * time.Millisecond)
		w.notify("users.ann", "hi", "")
		w.must(http.MethodDelete, "/v1/topics/users.ann/devices", "")
		w.finish(10 * time.Second)
		w.wantRequests("a.test/crowd", 64)
		w.wantRequests("a.test/waiting", 0)
		w.wantRequests("b.test/retried", 1)
		w.wantDead("webpush-retry")
	})
}

func TestSlowPushServicesDoNotHoldUpAnother(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of messages")
	}
	for name, c := range map[string]struct {
		hosts []string
		reply pushReply
		ahead time.Duration // from the start of the flood until the healthy service is measured
	}{
		"silent":         {[]string{"b.test"}, pushReply{after: time.Hour}, 0},
		"slowly failing": {[]string{"b.test"}, pushReply{status: 500, after: 3 * time.Second}, 0},
		"five silent":    {[]string{"b.test", "c.test", "d.test", "e.test", "f.test"}, pushReply{after: time.Hour}, 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inPushWorld(t, 1, func(w *pushWorld) {
				w.register("users.ann", "a.test/ann")
				var topics []string
				for i, host := range c.hosts {
					topics = append(topics, fmt.Sprint("users.", i))
					w.register(topics[i], host+"/slow")
					w.reply(host, c.reply)
				}
				w.flood(600, topics...)
				time.Sleep(c.ahead + 300*time.Millisecond)
				w.flood(300, topics...)
				for i := range 4 {
					sent := time.Now()
					w.notify("users.ann", "hi", "")
					time.Sleep(2 * time.Second)
					if late := w.wantRequests("a.test/ann", i+1)[i].at.Sub(sent); late > 1500*time.Millisecond {
						t.Errorf("message %d waited %v", i, late)
					}
				}
				for _, host := range c.hosts {
					w.reply(host, pushReply{status: 202, after: time.Millisecond})
				}
				w.finish(2 * time.Minute)
				w.wantDead("webpush-retry")
				w.mu.Lock()
				defer w.mu.Unlock()
				for _, host := range c.hosts {
					if got := len(w.requests[host+"/slow"]); w.peak[host] > 64 || got < 900/len(c.hosts) {
						t.Errorf("%s: got %d requests, %d at once; want all, and at most 64 at once", host, got, w.peak[host])
					}
				}
			})
		})
	}
}

func TestAStoppingNodeHandsItsMessagesOver(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/quick")
		w.register("users.ann", "b.test/silent")
		w.reply("a.test", pushReply{after: 900 * time.Millisecond})
		w.reply("b.test", pushReply{after: time.Hour}, pushReply{})
		w.notify("users.ann", "hi", "")
		began := time.Now()
		w.Stop(0)
		w.Start(0)
		w.within(10*time.Second, "the repeated request", func() bool { return len(w.received("b.test/silent")) == 2 })
		if took := time.Since(began); took > 8*time.Second {
			t.Errorf("the message waited %v, as if for its lease to expire", took)
		}
		w.finish(5 * time.Second)
		w.wantRequests("a.test/quick", 1)
	})
}

func TestARateLimitedDeviceDoesNotStopTheRetriesOfItsService(t *testing.T) {
	if testing.Short() {
		t.Skip("uses much data")
	}
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.noisy", "a.test/noisy")
		w.register("users.ann", "a.test/ann")
		w.reply("a.test/noisy", pushReply{status: 429, retryAfter: "3600"})
		w.reply("a.test/ann", pushReply{status: 502}, pushReply{})
		w.flood(2200, "users.noisy")
		// The number of requests varies, because a message that finds no free slot becomes a retry without one.
		w.within(10*time.Second, "all messages waiting for a retry", func() bool {
			var retries protocol.Consumer
			time.Sleep(500 * time.Millisecond) // the node creates the consumer
			w.get("/v1/consumers/webpush-retry", &retries)
			return retries.Lag.Events == 2200
		})
		time.Sleep(time.Second)
		w.notify("users.ann", "hi", "")
		w.within(5*time.Second, "the retry", func() bool { return len(w.received("a.test/ann")) == 2 })
	})
}

func TestAnErasedMessageIsNotRetriedAndItsCopyIsErased(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		for _, user := range []string{"ann", "bob"} {
			w.register("users."+user, "a.test/"+user)
			w.reply("a.test/"+user, pushReply{status: 503, retryAfter: "10"}, pushReply{})
			w.notify("users."+user, "secret of "+user, "")
		}
		time.Sleep(3 * time.Second)
		var info protocol.TopicInfo
		w.get("/v1/topics/users.ann", &info)
		w.must("POST", "/v1/topics/users.ann/erase", fmt.Sprintf(`{"epoch":%d,"offsets":[1]}`, info.Epoch))
		w.finish(time.Minute)
		w.wantRequests("a.test/ann", 1)
		w.wantRequests("a.test/bob", 2)
		w.wantDead("webpush-retry")
		if copies := w.must("GET", "/v1/events?topic=$webpush.retry.**&after=earliest", ""); strings.Contains(copies, "of ann") || !strings.Contains(copies, "of bob") {
			w.Errorf("got the retries %s, want only the text of bob", copies)
		}
	})
}
