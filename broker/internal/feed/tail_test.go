package feed

import (
	"testing"
	"time"
)

func TestIdleFeedsShrinkToTheirShareAndABusyOneKeepsAFullTail(t *testing.T) {
	const feeds, events, eventBytes = 12, 400, 10
	set, now := NewSet(Options{Node: nobody{}, Bytes: 100 * eventBytes}), time.Unix(1, 0)
	for range feeds {
		set.budget.Join()
	}
	idle, busy := newFeed(set, 0), newFeed(set, 1)
	for _, f := range []*Feed{idle, busy} {
		f.interests.add("orders.eu.4711")
		for _, frame := range sampleFrames(events) {
			frame.sizes = append(frame.sizes, eventBytes)
			f.receive(&frame, now)
		}
	}
	for f, want := range map[*Feed]int{idle: 25, busy: 100} {
		f.sweep(now)
		if got, since := len(f.tail.list), f.interests.All["orders.eu.4711"].since; got != want || since != uint64(events-want) {
			t.Errorf("feed %d: got %d events after position %d, want the last %d of %d", f.partition, got, since, want, events)
		}
		f.sweep(now.Add(Keep + Tick))
		if got := len(f.tail.list); got > 0 {
			t.Errorf("feed %d: got %d events that are older than %v, want none", f.partition, got, Keep)
		}
	}
}
