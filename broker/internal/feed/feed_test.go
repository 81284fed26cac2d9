package feed

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/internal/segment"
)

// nobody is a node without readers.
type nobody struct{}

func (nobody) Holds(uint16) bool         { return false }
func (nobody) PartitionOf(string) uint16 { return 0 }
func (nobody) WakeTopics([]string)       {}
func (nobody) WakePartition(uint16)      {}

// askingFeed is a feed that has asked for one topic.
func askingFeed(topic string) *Feed {
	f := newFeed(NewSet(Options{Node: nobody{}, Bytes: 1 << 20, MaxSelectors: MaxSelectors}), 0)
	f.interests.add(topic)
	f.interests.askAll()
	return f
}

func TestTooManyTopicsAreAskedForTogether(t *testing.T) {
	var in interests
	for i := range MaxSelectors {
		in.add(fmt.Sprint("t.", i))
	}
	if !in.full(MaxSelectors) {
		t.Errorf("got room beside %d topics, want none", MaxSelectors)
	}
}

func TestASourceThatOwesManyAnswersIsToldNothingMore(t *testing.T) {
	in := interests{asked: make([]*interest, 2*MaxSelectors)}
	in.add("a")
	if add, _ := in.askMore(); len(add) > 0 {
		t.Errorf("got %q told to a source that owes so many answers, want nothing", add)
	}
}

// sampleFrames are frames of one event each.
func sampleFrames(n int) []Frame {
	frames := make([]Frame, n)
	for i := range frames {
		e := sampleEvent
		e.Topic, e.Offset = "orders.eu.4711", uint64(i+1)
		frames[i] = Frame{From: uint64(i), UpTo: uint64(i + 1), Records: []*segment.Record{{Event: e, Position: uint64(i + 1)}}}
	}
	return frames
}

func TestAnEventThatAFeedReceivesCostsFewAllocations(t *testing.T) {
	feed, frames := askingFeed("orders.eu.4711"), sampleFrames(2000)
	now, room, i := time.Unix(1, 0), []byte(nil), 0
	n := testing.AllocsPerRun(1500, func() {
		room = frames[i].Append(room[:0])
		i++
		f, err := DecodeFrame(room)
		w, ok := feed.receive(&f, now)
		if feed.wake(&w); err != nil || !ok {
			t.Fatalf("frame %d: %v", i, err)
		}
	})
	if n > 8 {
		t.Errorf("got %v allocations for an event, want at most 8", n)
	}
}

// BenchmarkReceive is one event in a frame of its own: written, read, copied.
func BenchmarkReceive(b *testing.B) {
	feed, frames := askingFeed("orders.eu.4711"), sampleFrames(1)
	now, room := time.Unix(1, 0), []byte(nil)
	b.ReportAllocs()
	for i := uint64(0); b.Loop(); i++ {
		frames[0].From, frames[0].UpTo, frames[0].Records[0].Position = i, i+1, i+1
		room = frames[0].Append(room[:0])
		f, err := DecodeFrame(room)
		w, ok := feed.receive(&f, now)
		if feed.wake(&w); err != nil || !ok {
			b.Fatal(err)
		}
	}
}
