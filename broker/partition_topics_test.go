package broker

import (
	"context"
	"fmt"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

// manyTopics publishes one event to each of n topics, named t.0 and on.
func (f *fixture) manyTopics(n int) {
	f.t.Helper()
	list := make([]protocol.Publish, 0, command.MaxEvents)
	for i := range n {
		list = append(list, protocol.Publish{Event: protocol.Event{Topic: fmt.Sprint("t.", i)}})
		if len(list) < cap(list) && i < n-1 {
			continue
		}
		for _, r := range f.PublishBatch(context.Background(), list) {
			if r.Err != nil {
				f.t.Fatal(r.Err)
			}
		}
		list = list[:0]
	}
}

func TestManyTopicsAreReadAndCounted(t *testing.T) {
	const topics = 5000
	f := newFixture(t, 1)
	f.manyTopics(topics)
	f.manyTopics(topics / 2)
	ctx := context.Background()
	s := f.subscribe("-1", "t.*")
	s.Settle(ctx)
	if got, _ := drain(t, s, 1000); len(got) != topics {
		t.Errorf("the last event of each of %d topics: got %d", topics, len(got))
	}
	for after, want := range map[string]uint64{"earliest": topics + topics/2, "latest": 0} {
		q := ConsumerQuery{ID: after, Topics: []string{"t.*"}, Begin: true, After: after}
		if _, err := f.Consumer(ctx, q); err != nil {
			t.Fatal(err)
		}
		q.Begin = false
		if info, err := f.Consumer(ctx, q); err != nil || info.Events != want {
			t.Errorf("lag after %s: got %d, %v, want %d", after, info.Events, err, want)
		}
	}
}

func TestTopicsAreListedInOrderOfTheirNames(t *testing.T) {
	f := newFixture(t, 3)
	f.manyTopics(300)
	f.publish("u", "x")
	seen, after := 0, ""
	for {
		page, err := f.Topics(context.Background(), "t.", after, 70)
		if err != nil {
			t.Fatal(err)
		}
		for _, info := range page.Topics {
			if info.Topic <= after {
				t.Errorf("got %s after %s", info.Topic, after)
			}
			after = info.Topic
			seen++
		}
		if page.Next == "" {
			break
		}
	}
	if seen != 300 {
		t.Errorf("got %d topics, want 300", seen)
	}
}
