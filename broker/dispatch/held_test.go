package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/broker/internal/space"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

const day = 24 * time.Hour

// holding is a cluster whose partition holds unfinished events, with a clock that can jump and a disk that can shrink.
type holding struct {
	*cluster
	later *atomic.Int64
	disk  *sizedLog
}

// sizedLog is a log on a disk whose minimum of free space is 100 MiB.
type sizedLog struct {
	*memoryLog
	free atomic.Int64 // MiB
}

func (l *sizedLog) Space() (free, minimum int64)       { return l.free.Load() << 20, 100 << 20 }
func (*sizedLog) Snapshot() error                      { return nil }
func (*sizedLog) Shrink()                              {}
func (l *sizedLog) Disk() broker.Disk                  { return l }
func (l *sizedLog) QuorumSpace() (free, minimum int64) { return l.Space() }
func (*sizedLog) ErasedBefore() time.Time              { return time.Now() }
func (*sizedLog) Erase()                               {}

func testHolding(t *testing.T, run func(t *testing.T, h holding)) {
	synctest.Test(t, func(t *testing.T) {
		o, later := shiftedClock(trusting)
		c := newCluster(t, 1, o)
		defer c.close()
		disk := &sizedLog{memoryLog: c.logs[0]}
		disk.free.Store(1000)
		c.broker.OpenPartition(0, disk)
		run(t, holding{c, later, disk})
	})
}

// jumpTo sets the clocks to a time after the start, and lets retention act on it.
func (h holding) jumpTo(d time.Duration) {
	h.aged.Store(int64(d))
	h.later.Store(int64(d))
	time.Sleep(5 * time.Second)
}

func (w *workers) jumpTo(d time.Duration) { holding{cluster: w.cluster, later: &w.later}.jumpTo(d) }

func (c *cluster) wantRetained(topic string, events uint64) {
	c.t.Helper()
	info, err := c.broker.Topic(ctx, topic)
	if info.Events != events || err != nil && protocol.CodeOf(err) != protocol.NoSuchTopic {
		c.t.Errorf("%s retains %d events, %v, want %d", topic, info.Events, err, events)
	}
}

func (h holding) wantDelivered(id string, events, dead uint64) {
	h.t.Helper()
	if got := uint64(len(slices.Compact(slices.Sorted(slices.Values(h.network.bodies("a.example")))))); got != events {
		h.t.Errorf("got %d different events, want %d", got, events)
	}
	h.wantLag(id, 0)
	h.wantRetained(deadTopic+id, dead)
}

func TestAWebhookGetsABurstAboveTheDefaultLimits(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		const events = retention.DefaultEvents + 500
		h.network.serve("a.example", always(200))
		id := h.create(protocol.WebhookSpec{Topics: []string{"**"}}).ID
		h.pause(id)
		h.publishMany("a", events)
		h.jumpTo(time.Hour)
		h.wantRetained("a", events)
		h.resume(id)
		time.Sleep(20 * time.Second)
		h.wantDelivered(id, events, 0)
		h.wantRetained("a", retention.DefaultEvents) // without a publish
	})
}

func TestAWebhooksEventsWaitUntilItsMaxAge(t *testing.T) {
	for _, ordering := range []string{orderingParallel, orderingOrdered} {
		testHolding(t, func(t *testing.T, h holding) {
			h.network.serve("a.example", always(500))
			id := h.create(protocol.WebhookSpec{Ordering: ordering}).ID
			h.publishMany("a", 1200)
			h.jumpTo(60 * time.Hour)
			h.wantRetained("a", 1200)
			h.wantRetained(deadTopic+id, 0)
			h.jumpTo(73 * time.Hour)
			h.wantRetained("a", 0)
			h.wantLag(id, 0)
			h.jumpTo(16 * day)
			h.wantRetained(deadTopic+id, 1200)
			if gaps := h.Stats().Gaps; gaps != 0 {
				t.Errorf("%s: got %d gaps, want none", ordering, gaps)
			}
		})
	}
}

func TestANewWebhookGetsEventsThatAreOlderThanItsMaxAge(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "720h"})
		h.publishMany("a", 100)
		h.jumpTo(10 * day)
		h.network.serve("a.example", always(200))
		id := h.create(protocol.WebhookSpec{After: "earliest", Rate: 5, MaxAge: "1h"}).ID
		h.jumpTo(10*day + 2*startGrace)
		time.Sleep(time.Minute)
		h.wantDelivered(id, 100, 0)
	})
}

func TestAShortDiskCutsAWebhooksBacklogWithAGap(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100, WhenFull: protocol.WhenFullReject})
		h.network.serve("a.example", always(200))
		id := h.create(protocol.WebhookSpec{Ordering: orderingOrdered}).ID
		h.pause(id)
		h.publishMany("a", 300) // a webhook causes no refusal
		time.Sleep(time.Second)
		h.wantRetained("a", 300)
		h.disk.free.Store(199)
		time.Sleep(space.ShortGrace + time.Second)
		h.wantRetained("a", 100)
		h.resume(id)
		time.Sleep(5 * time.Second)
		h.wantDelivered(id, 100, 0)
		if h.Stats().Gaps == 0 {
			t.Error("got no gap")
		}
	})
}

func TestExpiredEventsGoWithAGapWhileTheDiskHasNoRoomForTheirDeadLetters(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "1m"})
		h.network.serve("a.example", always(200))
		id := h.create(protocol.WebhookSpec{}).ID
		h.pause(id)
		h.publishMany("a", 50)
		h.disk.free.Store(140)
		time.Sleep(time.Second)
		h.jumpTo(time.Hour)
		h.wantRetained("a", 0)
		h.resume(id)
		time.Sleep(5 * time.Second)
		if h.wantDelivered(id, 0, 0); h.Stats().Gaps == 0 {
			t.Error("got no gap")
		}
	})
}

func TestDeadLettersOfManyWebhooksGiveWayOnANearlyFullDisk(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		var ids []string
		for _, topic := range []string{"small", "large", "large", "large"} {
			id := h.create(protocol.WebhookSpec{Topics: []string{topic}, MaxAge: "1s"}).ID
			h.pause(id)
			ids = append(ids, id)
		}
		h.publishMany("small", 50)
		for range 12 {
			h.publish("large", strings.Repeat("x", 1_000_000))
		}
		time.Sleep(5 * time.Second)
		h.wantRetained(deadTopic+ids[1], 12)
		h.disk.free.Store(140)
		time.Sleep(space.FullGrace + 2*time.Second)
		h.wantRetained(deadTopic+ids[0], 50)
		for _, id := range ids[1:] {
			h.wantRetained(deadTopic+id, 8) // a third of a quarter of the minimum
		}
		if got := h.Dispatcher.BacklogWarnings(); len(got) != 1 || !strings.Contains(got[0], "pushctl webhooks erase-dead-letters") {
			t.Errorf("got the warnings %q, want one about the dead letters", got)
		}
	})
}

func TestAWebhooksMaxAgeSkipsNoEventThatAPolicyKeeps(t *testing.T) {
	testHolding(t, func(t *testing.T, h holding) {
		h.setPolicy(protocol.Policy{Pattern: "a", MaxAge: "720h"})
		h.network.serve("a.example", always(200))
		id := h.create(protocol.WebhookSpec{Ordering: orderingOrdered}).ID
		h.pause(id)
		h.publishMany("a", 200)
		time.Sleep(time.Second)
		h.jumpTo(5 * day)
		h.resume(id)
		time.Sleep(5 * time.Second)
		h.wantDelivered(id, 200, 0)
	})
}

func TestAnInheritedAgeOnlyDelaysDeadLetters(t *testing.T) {
	for inherited, waits := range map[string]time.Duration{"48h": 3 * day, "720h": 30 * day} {
		testHolding(t, func(t *testing.T, h holding) {
			h.setPolicy(protocol.Policy{Pattern: "**", MaxAge: inherited})
			h.setPolicy(protocol.Policy{Pattern: "a", Presence: "off"})
			h.network.serve("a.example", always(200))
			id := h.create(protocol.WebhookSpec{}).ID
			h.pause(id)
			h.publishMany("a", 20)
			h.jumpTo(waits - time.Hour)
			h.wantRetained("a", 20)
			h.wantRetained(deadTopic+id, 0)
			h.jumpTo(waits + time.Hour)
			h.wantRetained("a", 0)
			h.wantRetained(deadTopic+id, 20)
		})
	}
}

func TestJobsWaitForFourteenDaysAndKeepTheirLastError(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"**"}}, func(t *testing.T, w *workers) {
		w.publishMany("a", 1000)
		w.ack(w.wantPullOne())
		w.wantSettled("", pulls.OpNack, time.Hour, w.wantPullOne())
		w.jumpTo(13 * day)
		w.wantRetained("a", 999)
		w.wantDead(0)
		w.jumpTo(15 * day)
		w.wantRetained("a", 0)
		w.wantDead(999)
		first := w.read(protocol.ConsumerDeadPrefix + w.status().Name)[0]
		if got := deadHeader(first, "error"); !strings.Contains(got, errorNacked) {
			t.Errorf("got the error %q, want that of the last attempt", got)
		}
	})
}

func TestATopicThatAConsumerDropsLeavesNoLagAndNoGap(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a", "b"}}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 500, WhenFull: protocol.WhenFullReject})
		w.publishMany("a", 400)
		w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100, WhenFull: protocol.WhenFullReject})
		time.Sleep(time.Second)
		if _, err := w.Dispatcher.Consumers().Patch(ctx, w.status().Name, protocol.ConsumerPatch{Topics: &[]string{"b"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if lag, got := w.status().Lag.Events, w.pull(1); lag != 0 || len(got.Gaps)+len(got.Events) > 0 {
			t.Errorf("got a lag of %d and pulled %+v, want nothing", lag, got)
		}
	})
}

func (w *workers) wantPullOne() string { return receiptsOf(w.pull(1))[0] }

// The other topics fill the read-ahead, so the consumer's progress cannot pass the dead-lettered events.
func TestAnAbandonedConsumerFillsATopicForADayOnly(t *testing.T) {
	testWorkers(t, 1, protocol.ConsumerSpec{Topics: []string{"a", "b.*"}}, func(t *testing.T, w *workers) {
		w.setPolicy(protocol.Policy{Pattern: "a", MaxEvents: 100, WhenFull: protocol.WhenFullReject})
		for i := range 2 * pullReadAhead {
			w.publish(fmt.Sprint("b.", i), "x")
		}
		w.publishMany("a", 100)
		if w.jumpTo(23 * time.Hour); w.offer() {
			t.Error("the full topic took an event")
		}
		if w.jumpTo(25 * time.Hour); !w.offer() {
			t.Error("the topic is still full after a day")
		}
		w.wantDead(100)
		w.wantRetained("a", 1)
		w.wantRetained("b.0", 1)
	})
}
