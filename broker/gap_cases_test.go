package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// publishOffsets publishes events whose payloads are the topic and an offset.
func (f *fixture) publishOffsets(topic string, from, to int) {
	f.t.Helper()
	for i := from; i <= to; i++ {
		f.publish(topic, fmt.Sprint(topic, " ", i))
	}
}

// wantPage polls once, and returns the cursor of the page.
func (f *fixture) wantPage(after string, limit int, topics []string, want ...string) string {
	f.t.Helper()
	s := f.subscribe(after, topics...)
	defer s.Close()
	b, err := s.Poll(context.Background(), limit)
	if got := textsOf(b); err != nil || !slices.Equal(got, want) {
		f.t.Errorf("%v: got %q, %v, want %q", topics, got, err, want)
	}
	return b.Cursor
}

// keepFeed has a subscriber wait at the end of a selector, so that a node without replicas keeps a feed of it.
func (f *fixture) keepFeed(selector string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if b, _ := f.subscribe("latest", selector).Next(ctx, 1); len(b.Items) > 0 {
		f.t.Fatalf("got %q after the latest event", textsOf(b))
	}
}

func TestAFeedDoesNotHideALostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSurvivor(t)
		edge, _ := newEdge(t, f.fixture)
		edge.keepFeed("a")
		for _, cursor := range []string{f.all, f.beyond} {
			edge.wantPage(cursor, 10, []string{"a"}, "gap a 0-0 epoch_changed")
		}
	})
}

func TestAGapThatSpansARemovedSelectorsPositionIsReported(t *testing.T) {
	f := newFixture(t, 1, protocol.Policy{Pattern: "r.t", MaxEvents: 5})
	f.publish("r.old", "old 1")
	f.publish("r.old", "old 2")
	f.publishOffsets("r.t", 1, 5)
	_, cursor := f.poll("earliest", 10, "r.t")
	cursor = f.wantPage(cursor, 1, []string{"r.t", "r.*"}, "old 1")
	f.publishOffsets("r.t", 6, 13)
	got, _ := f.poll(cursor, 10, "r.*")
	if len(got) != 7 || got[1] != "gap r.t 1-8 expired" && got[1] != "gap r.t 6-8 expired" {
		t.Errorf("got %q, want old 2, a gap that covers 6 to 8, and 9 to 13", got)
	}
}

func TestAPurgeInAnIdlePartitionKeepsTheGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, protocol.Policy{Pattern: "job.*", MaxAge: "1m"})
		f.publishOffsets("job.1", 1, 5)
		cursor := f.wantPage("earliest", 2, []string{"job.*"}, "job.1 1", "job.1 2")
		time.Sleep(2 * time.Minute)
		f.wantPage(cursor, 10, []string{"job.*"}, "gap job.1 3-5 expired")
		f.forget("job.1")
		f.wantPage(cursor, 10, []string{"job.*"}, "gap job.1 1-5 expired")
		f.wantPage("earliest", 10, []string{"job.*"})
	})
}

func TestAFeedServesNoCursorWhoseStartApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, protocol.Policy{Pattern: "p.*", MaxEvents: 1})
		edge, _ := newEdge(t, f)
		edge.keepFeed("p.*")
		f.publish("p.a", "a")
		f.publish("p.b", "b")
		f.publishOffsets("p.z", 1, 5)
		synctest.Wait()
		cursor := "earliest"
		for _, want := range []string{"a", "b", "p.z 5"} {
			cursor = edge.wantPage(cursor, 1, []string{"p.*"}, want)
		}
		f.wantPage(cursor, 1, []string{"p.*"})
	})
}
