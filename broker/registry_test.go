package broker

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// BenchmarkPatternReaders is an event for one of 10,000 that wait for patterns.
func BenchmarkPatternReaders(b *testing.B) {
	benchWake(b, 10_000, 100, func(i int) string { return fmt.Sprintf("home.%d.*", i) }, func(i int) string { return fmt.Sprintf("home.%d.x", i) })
}

// BenchmarkTopicReaders is an event for one of a million that wait for a topic
// of their own.
func BenchmarkTopicReaders(b *testing.B) {
	name := func(i int) string { return "home." + strconv.Itoa(i) }
	benchWake(b, 1_000_000, 1_000_000, name, name)
}

// benchWake makes so many readers wait, and wakes some of them in turn.
func benchWake(b *testing.B, readers, woken int, selector, topic func(i int) string) {
	f := newFixture(b, 1)
	subs := make([]*Subscription, readers)
	wake := func() {}
	memory := heapBytes()
	for i := range subs {
		list, _ := protocol.ParseSelectors([]string{selector(i)})
		s, err := f.Subscribe(list, wire.Start{Kind: wire.StartLatest}, SubscribeOptions{Live: true})
		if err != nil {
			b.Fatal(err)
		}
		if subs[i] = s; !s.Arm(wake) {
			b.Fatal("got an event, want none")
		}
	}
	each := float64(heapBytes()-memory) / float64(readers)
	pauses := newPauses()
	p := f.logs[0].partition
	var entry []byte
	b.ReportAllocs()
	n := 0
	for ; b.Loop(); n++ {
		at := n * 7919 % woken
		entry = command.AppendProposal(command.AppendPublishHead(entry[:0], 1, 0, 1), &command.Proposal{Event: protocol.Event{Topic: topic(at), ID: strconv.Itoa(n), Data: make([]byte, 128)}})
		p.Apply(uint64(n+1), entry)
		s := subs[at]
		batch, err := s.Pull(10)
		if err != nil || len(batch.Items) != 1 || !s.Arm(wake) {
			b.Fatalf("got %d events and %v, want one and to wait again", len(batch.Items), err)
		}
	}
	b.ReportMetric(each, "B/reader")
	pauses.report(b)
}

func TestAnEventThatIsNeverStoredWakesLiveReadersOnly(t *testing.T) {
	f := newFixture(t, 1)
	woken := map[bool]int{}
	for _, live := range []bool{false, true} {
		selectors, _ := protocol.ParseSelectors([]string{"a", "**"})
		s, err := f.Subscribe(selectors, wire.Start{Kind: wire.StartLatest}, SubscribeOptions{Live: live})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if !s.Arm(func() { woken[live]++ }) {
			t.Fatalf("live %v: there is something already", live)
		}
	}
	if _, err := f.try(protocol.Publish{Event: protocol.Event{Topic: "a"}, Ack: protocol.AckNone}); err != nil {
		t.Fatal(err)
	}
	if woken[true] != 1 || woken[false] != 0 {
		t.Errorf("got %d wake-ups of the live reader and %d of the other, want 1 and 0", woken[true], woken[false])
	}
}
