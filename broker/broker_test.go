package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

func TestOffsetsAreDenseAndReadersGetEveryEventOnce(t *testing.T) {
	f := newFixture(t, 1)
	for i := range 10 {
		for _, topic := range []string{"a", "b.x"} {
			if p := f.publish(topic, fmt.Sprint(topic, i)); p.Offset != uint64(i+1) {
				t.Errorf("%s: got offset %d, want %d", topic, p.Offset, i+1)
			}
		}
	}
	f.want(f.subscribe("earliest", "a"), "a0", "a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8", "a9")
	f.want(f.subscribe("-2", "a"), "a8", "a9")
	f.want(f.subscribe("-1", "**"), "a9", "b.x9")
	f.want(f.subscribe("-1", "a", "b.x"), "a9", "b.x9")
	f.want(f.subscribe("latest", "a", "b.*"))
	f.want(f.subscribe("@2100-01-01T00:00:00Z", "a"))
}

func TestACursorGoesOnExactlyWhereItWasGiven(t *testing.T) {
	f := newFixture(t, 4)
	for i := range 5 {
		f.publish("a", fmt.Sprint("a", i))
		f.publish("b", fmt.Sprint("b", i))
	}
	seen := map[string]int{}
	cursor := "earliest"
	for range 20 {
		s := f.subscribe(cursor, "a", "b")
		b, err := s.Pull(1)
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range b.Items {
			seen[string(item.Event.Data)]++
			if item.Cursor == cursor {
				t.Errorf("the cursor did not move with %s", item.Event.Data)
			}
		}
		cursor = b.Cursor
	}
	for i := range 5 {
		for _, topic := range []string{"a", "b"} {
			if name := fmt.Sprint(topic, i); seen[name] != 1 {
				t.Errorf("%s was given %d times over polls of one event, want once", name, seen[name])
			}
		}
	}
}

func TestTopicsThatACursorWasNotIssuedForStartAtEarliest(t *testing.T) {
	for _, partitions := range []int{1, 8} {
		f := newFixture(t, partitions)
		for i := range 5 {
			f.publish("a", fmt.Sprint("a", i))
			f.publish("b", fmt.Sprint("b", i))
		}
		cursor := f.want(f.subscribe("earliest", "a"), "a0", "a1", "a2", "a3", "a4")
		f.publish("a", "a5")
		s := f.subscribe(cursor, "a", "b")
		got, both := drain(t, s, 2)
		slices.Sort(got)
		if want := []string{"a5", "b0", "b1", "b2", "b3", "b4"}; !slices.Equal(got, want) {
			t.Errorf("%d partitions: got %q, want %q", partitions, got, want)
		}
		f.publish("b", "b5")
		f.want(f.subscribe(both, "a", "b"), "b5")
	}
}

func TestAPublishersCursorIsDirectlyAfterItsEvent(t *testing.T) {
	f := newFixture(t, 2)
	f.publish("a", "1")
	cursor := f.publish("a", "2").Cursor
	f.publish("a", "3")
	f.want(f.subscribe(cursor, "a"), "3")
}

func TestManySelectorsShareOneCursorOfBoundedSize(t *testing.T) {
	f := newFixture(t, 8)
	var topics []string
	for i := range 100 {
		topics = append(topics, fmt.Sprint("t", i))
		f.publish(topics[i], topics[i])
	}
	got, cursor := drain(t, f.subscribe("earliest", topics...), 7)
	if len(got) != 100 || len(cursor) > 1000 {
		t.Errorf("got %d events and a cursor of %d characters, want 100 and at most 10 per topic", len(got), len(cursor))
	}
	f.publish("t5", "again")
	f.want(f.subscribe(cursor, topics...), "again")
}

func TestTheSameIDIsStoredOnce(t *testing.T) {
	f := newFixture(t, 1)
	e := protocol.Publish{Event: protocol.Event{Topic: "a", ID: "x", Data: []byte("1")}}
	first, _ := f.try(e)
	second, err := f.try(e)
	if err != nil || !second.Duplicate || second.Offset != first.Offset || second.Time != first.Time || second.Cursor != first.Cursor {
		t.Errorf("second publish of id x: got %+v, %v, want the first's %+v as a duplicate", second, err, first)
	}
	zero := uint64(0)
	e.IfMatch = &zero
	if again, err := f.try(e); err != nil || !again.Duplicate {
		t.Errorf("known id with a stale If-Match: got %+v, %v, want a duplicate", again, err)
	}
	e.Event.Topic, e.IfMatch = "b", nil
	if other, err := f.try(e); err != nil || other.Duplicate {
		t.Errorf("the id in another topic: got %+v, %v, want it stored", other, err)
	}
}

func TestAnEventThatComesAgainWithTheIDThatTheServerMadeIsStoredOnce(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("b", "another topic")
	first, _ := f.try(protocol.Publish{Event: protocol.Event{Topic: "a", Data: []byte("1")}})
	e := protocol.Publish{Event: protocol.Event{Topic: "a", ID: first.ID, Data: []byte("1")}}
	for range 2 {
		again, err := f.try(e)
		if err != nil || !again.Duplicate {
			t.Fatalf("got %+v, %v, want a duplicate", again, err)
		}
		if again.Duplicate = false; again != first {
			t.Errorf("got %+v, want what the first publish got: %+v", again, first)
		}
	}
	f.want(f.subscribe("earliest", "a"), "1")

	e.Event.Topic = "b"
	if other, err := f.try(e); err != nil || other.Duplicate {
		t.Errorf("the id in another topic: got %+v, %v, want it stored", other, err)
	}
	if err := f.DeleteTopic(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	e.Event.Topic = "a"
	if anew, err := f.try(e); err != nil || anew.Duplicate {
		t.Errorf("the id after its topic was deleted: got %+v, %v, want it stored", anew, err)
	}
}

func TestIfMatchComparesTheLastOffset(t *testing.T) {
	f := newFixture(t, 1)
	zero, one := uint64(0), uint64(1)
	e := protocol.Publish{Event: protocol.Event{Topic: "a"}, IfMatch: &one}
	if _, err := f.try(e); protocol.CodeOf(err) != protocol.OffsetMismatch {
		t.Errorf("If-Match 1 on no events: got %v, want %s", err, protocol.OffsetMismatch)
	}
	e.IfMatch = &zero
	if _, err := f.try(e); err != nil {
		t.Errorf("If-Match 0 on no events: %v", err)
	}
	if _, err := f.try(e); protocol.CodeOf(err) != protocol.OffsetMismatch {
		t.Errorf("If-Match 0 on one event: got %v, want %s", err, protocol.OffsetMismatch)
	}
}

func TestWhatRetentionRemovedIsReportedAsAGap(t *testing.T) {
	f := newFixture(t, 1, protocol.Policy{Pattern: "a", MaxEvents: 5})
	for i := 1; i <= 3; i++ {
		f.publish("a", fmt.Sprint(i))
		f.publish("b", "other")
	}
	cursor := f.want(f.subscribe("earliest", "a"), "1", "2", "3")
	for i := 4; i <= 12; i++ {
		f.publish("a", fmt.Sprint(i))
	}
	f.want(f.subscribe(cursor, "a"), "gap a 4-7 expired", "8", "9", "10", "11", "12")
	f.want(f.subscribe("earliest", "a"), "8", "9", "10", "11", "12")
	f.want(f.subscribe("-9", "a"), "8", "9", "10", "11", "12")
	s := f.subscribeWith(SubscribeOptions{OnGapError: true}, cursor, "a")
	if _, err := s.Pull(10); protocol.CodeOf(err) != protocol.EventsGone {
		t.Errorf("on_gap=error: got %v, want %s", err, protocol.EventsGone)
	}
}

func TestADeletedTopicIsAGapOnlyForReadersThatLackEvents(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "1")
	early := f.want(f.subscribe("earliest", "a"), "1")
	f.publish("a", "2")
	late := f.want(f.subscribe("earliest", "a"), "1", "2")
	if err := f.DeleteTopic(context.Background(), "a"); err != nil {
		t.Fatal(err)
	}
	if s := f.subscribe(late, "a"); !s.Done() {
		t.Errorf("a reader of a deleted topic: got not done, want done")
	}
	f.want(f.subscribe(early, "a"), "gap a 2-2 deleted")
	p := f.publish("a", "new")
	if p.Offset != 1 || p.Epoch == 1 {
		t.Errorf("first event of the new epoch: got offset %d of epoch %d, want 1 of another epoch", p.Offset, p.Epoch)
	}
	f.want(f.subscribe(early, "a"), "gap a 2-2 deleted", "new")
	f.want(f.subscribe(late, "a"), "new")
	f.want(f.subscribe("earliest", "a"), "new")
	if err := f.DeleteTopic(context.Background(), "nope"); protocol.CodeOf(err) != protocol.NoSuchTopic {
		t.Errorf("deleting an unknown topic: got %v, want %s", err, protocol.NoSuchTopic)
	}
}

func TestAReaderIsWokenOnceByWhatItFollows(t *testing.T) {
	f := newFixture(t, 2)
	for _, topics := range [][]string{{"a"}, {"*"}, {"a", "b"}} {
		s := f.subscribe("latest", topics...)
		woken := 0
		if !s.Arm(func() { woken++ }) {
			t.Fatalf("%v: arming with nothing there: got false, want true", topics)
		}
		f.publish("c.other", "")
		f.publish("a", "x")
		f.publish("a", "y")
		if woken != 1 {
			t.Errorf("%v: got %d wake-ups, want 1", topics, woken)
		}
		if s.Arm(func() {}) {
			t.Errorf("%v: arming with events there: got true, want false", topics)
		}
		f.want(s, "x", "y")
	}
}

func TestNextWaitsForTheFirstEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		s := f.subscribe("latest", "a")
		time.AfterFunc(time.Minute, func() { f.publish("a", "late") })
		b, err := s.Next(context.Background(), 10)
		if err != nil || len(b.Items) != 1 {
			t.Errorf("Next: got %d items, %v, want 1", len(b.Items), err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if b, err := s.Next(ctx, 10); err != context.DeadlineExceeded || len(b.Items) != 0 {
			t.Errorf("Next with nothing coming: got %d items, %v, want %v", len(b.Items), err, context.DeadlineExceeded)
		}
		f.Close()
	})
}

func TestAnEventWithoutAckIsDeliveredAndNotStored(t *testing.T) {
	f := newFixture(t, 1)
	s := f.subscribe("latest", "a")
	p, err := f.try(protocol.Publish{Event: protocol.Event{Topic: "a", Data: []byte("typing")}, Ack: protocol.AckNone})
	if err != nil || p.Offset != 0 || p.Cursor != "" {
		t.Errorf("got %+v, %v, want no offset and no cursor", p, err)
	}
	f.want(s, "typing")
	f.want(f.subscribe("earliest", "a"))
}

func TestAfterAFailedEventLaterOnesOfItsTopicAreNotAttempted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.logs[0].down.Store(true)
		list := make([]protocol.Publish, 2*command.MaxEvents)
		for i := range list {
			list[i].Event = protocol.Event{Topic: "a", ID: fmt.Sprint(i)}
		}
		// The leader is back only after the first batch has failed. The second one must not be stored without it.
		time.AfterFunc(publishTimeout+retryPause/2, func() {
			f.logs[0].down.Store(false)
		})
		for i, r := range f.PublishBatch(context.Background(), list) {
			if protocol.CodeOf(r.Err) != protocol.NoLeader {
				t.Fatalf("event %d: got %+v, %v, want %s", i, r.Published, r.Err, protocol.NoLeader)
			}
		}
		for i, r := range f.PublishBatch(context.Background(), list) {
			if r.Err != nil || r.Offset != uint64(i+1) || r.Duplicate {
				t.Fatalf("event %d sent again: got %+v, %v, want it stored at offset %d", i, r.Published, r.Err, i+1)
			}
		}
		f.Close()
	})
}
