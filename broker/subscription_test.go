package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestACursorOfManySelectorsLosesNothingWhileTheyCatchUp(t *testing.T) {
	f := newFixture(t, 1)
	var topics []string
	for i := range 40 {
		topics = append(topics, fmt.Sprint("t", i))
		f.publish(topics[i], topics[i]) // each begins elsewhere, so each has a partition cursor
	}
	got := map[string]bool{}
	for cursor, page := "-1", 0; ; page++ {
		s := f.subscribe(cursor, topics...)
		b, err := s.Pull(3)
		if err != nil || page > 100 {
			t.Fatalf("page %d: %v", page, err)
		}
		for _, item := range b.Items {
			got[string(item.Event.Data)] = true
		}
		if cursor = b.Cursor; b.UpToDate {
			break
		}
	}
	if len(got) != len(topics) {
		t.Errorf("got events of %d topics, want %d", len(got), len(topics))
	}
}

func TestAReplicaThatLacksAcknowledgedEventsIsNotUpToDate(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "1")
	f.leaders.Acked.Advance(0, 5) // acknowledged by a leader elsewhere, not applied here yet
	b, err := f.subscribe("earliest", "a").Pull(10)
	if err != nil || len(b.Items) != 1 || b.UpToDate {
		t.Errorf("got %d items, up to date: %v, %v; want 1, not up to date", len(b.Items), b.UpToDate, err)
	}
}

func TestPollsComeToAllPartitions(t *testing.T) {
	f := newFixture(t, 2)
	var hot, cold string
	for i := range 20 {
		name := fmt.Sprint("t", i)
		if f.catalog.Load().PartitionOf(name) == 1 {
			hot = name
		} else {
			cold = name
		}
	}
	f.publish(cold, "cold")
	after := "earliest"
	for range 50 {
		for range 10 {
			f.publish(hot, "hot")
		}
		s := f.subscribe(after, "**") // a short poll
		b, err := s.Pull(10)
		if err != nil {
			t.Fatal(err)
		}
		after = b.Cursor
		s.Close()
		for _, it := range b.Items {
			if it.Event.Topic == cold {
				return
			}
		}
	}
	t.Errorf("in 50 polls of 10 events the other partition's event never came")
}

func TestAReplicaThatIsTakenAwayWaitsForHousekeeping(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "1")
	p := f.logs[0].partition
	release := p.Probe().HoldFiles() // as compaction holds it while it writes a file
	done := make(chan struct{})
	go func() {
		f.ClosePartition(0)
		close(done)
	}()
	for range 1000 {
		runtime.Gosched()
	}
	if _, err := os.Stat(p.SegmentPath("")); err != nil {
		t.Errorf("the folder went while a file was written there: %v", err)
	}
	if next := f.ensureReplica(0); next != p {
		t.Errorf("the next replica got the folder before the last one's files were removed")
	}
	release()
	<-done
	if _, err := os.Stat(p.SegmentPath("")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want the folder removed", err)
	}
	if next := f.ensureReplica(0); next == p {
		t.Errorf("the next replica got the closed one")
	}
}

func TestAStartsLimitsHoldOverPages(t *testing.T) {
	f := newFixture(t, 1, protocol.Policy{Pattern: "a.*", MaxEvents: 5})
	for i := range 10 {
		for _, topic := range []string{"a.x", "a.y", "a.z"} {
			f.publish(topic, fmt.Sprint(topic, i))
		}
	}
	if got, _ := f.poll("earliest", 2, "a.*"); len(got) != 15 || strings.Contains(fmt.Sprint(got), "gap") {
		t.Errorf("earliest, two at a time: got %q, want what is retained, 15 events and no gap", got)
	}
	if got, _ := f.poll("-2", 1, "a.*"); fmt.Sprint(got) != "[a.x8 a.y8 a.z8 a.x9 a.y9 a.z9]" {
		t.Errorf("-2, one at a time: got %q, want two of each topic", got)
	}
	edge, _ := newEdge(t, f)
	if got, _ := edge.poll("-2", 1, "a.*"); fmt.Sprint(got) != "[a.x8 a.y8 a.z8 a.x9 a.y9 a.z9]" {
		t.Errorf("-2 at a node without the replica: got %q, want two of each topic", got)
	}
}

func TestAStartAtTheLastEventsSkipsNoneOfATopicThatWasMadeAgain(t *testing.T) {
	f := newFixture(t, 1)
	edge, _ := newEdge(t, f)
	for _, g := range []*fixture{f, edge} {
		for i := range 5 {
			f.publish("a.x", fmt.Sprint("x", i))
			f.publish("a.y", fmt.Sprint("y", i))
		}
		s := g.subscribe("-2", "a.*")
		read := func(limit int) []string {
			b, err := s.Poll(t.Context(), limit)
			if err != nil {
				t.Fatal(err)
			}
			return textsOf(b)
		}
		got := read(1)
		if err := f.DeleteTopic(t.Context(), "a.y"); err != nil {
			t.Fatal(err)
		}
		f.publish("a.y", "again1")
		f.publish("a.y", "again2")
		for more := read(10); len(more) > 0; more = read(10) {
			got = append(got, more...)
		}
		if !strings.HasSuffix(fmt.Sprint(got), "x4 again1 again2]") && !strings.HasSuffix(fmt.Sprint(got), "x4 y4 again1 again2]") {
			t.Errorf("at %s: got %q, want the events of the new a.y, too", g.options.Self, got)
		}
	}
}

func TestAReaderOfNewEventsMissesNoneWhileNoReplicaAnswers(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a.b", "old")
	for _, topic := range []string{"a.b", "a.*"} {
		edge, peers := newEdge(t, f)
		peers.cut.Store(true)
		s := edge.subscribe("latest", topic)
		s.Settle(t.Context()) // then the client is told that it is subscribed
		f.publish("a.b", "new")
		peers.cut.Store(false)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		b, err := s.Next(ctx, 10)
		cancel()
		if got := textsOf(b); err != nil || !slices.Equal(got, []string{"new"}) {
			t.Errorf("%s: got %q, %v, want the event after the subscribe", topic, got, err)
		}
	}
}

func TestAStartsLimitsHoldForAPatternBesideATopic(t *testing.T) {
	f := newFixture(t, 1)
	for _, topic := range []string{"a", "b.x", "b.y", "b.y"} {
		f.publish(topic, topic)
	}
	selectors := []string{"a", "b.*"}
	first := f.page("-1", selectors)
	if got := textsOf(f.page(first.Items[0].Cursor, selectors)); !slices.Equal(got, []string{"b.x", "b.y"}) {
		t.Errorf("got %q after the event of a, want one event of each other topic", got)
	}
}

func TestADeletionAfterAReadersStartIsToldOverPages(t *testing.T) {
	f := newFixture(t, 1)
	for i := range 3 {
		f.publish("a.x", fmt.Sprint("x", i))
		f.publish("a.y", fmt.Sprint("y", i))
	}
	s := f.subscribe("earliest", "a.*")
	b, err := s.Pull(1)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.DeleteTopic(t.Context(), "a.y"); err != nil {
		t.Fatal(err)
	}
	if got, _ := f.poll(b.Cursor, 10, "a.*"); fmt.Sprint(got) != "[gap a.y 1-3 deleted x1 x2]" && fmt.Sprint(got) != "[x1 x2 gap a.y 1-3 deleted]" {
		t.Errorf("got %q, want the rest of a.x, and the gap of a.y", got)
	}
}

func TestAReaderThatComesBackWithAGapsCursorIsNotToldOfItAgain(t *testing.T) {
	topics := []string{"a.deleted", "a.expired", "a.kept"}
	for _, c := range []struct {
		selectors []string
		order     []int // in which the topics get their events
	}{
		{topics, []int{0, 1, 2, 0, 1, 2, 0, 1, 2}},
		{[]string{"a.*"}, []int{0, 0, 0, 1, 1, 1, 2, 2, 2}}, // a pattern's cursor has no offsets
	} {
		f := newFixture(t, 1, protocol.Policy{Pattern: "a.expired", MaxEvents: 1})
		edge, _ := newEdge(t, f)
		for _, topic := range topics {
			f.publish(topic, "first")
		}
		_, cursor := f.poll("earliest", 10, c.selectors...)
		for _, i := range c.order {
			f.publish(topics[i], "next")
		}
		if err := f.DeleteTopic(t.Context(), topics[0]); err != nil {
			t.Fatal(err)
		}
		for _, g := range []*fixture{f, edge} {
			gaps := 0
			for _, item := range g.page(cursor, c.selectors).Items {
				if item.Gap == nil {
					continue
				}
				gaps++
				for _, text := range textsOf(g.page(item.Cursor, c.selectors)) {
					if strings.HasPrefix(text, "gap "+item.Gap.Topic) {
						t.Errorf("%v at %s: after %+v the reader comes back and gets %s", c.selectors, g.options.Self, *item.Gap, text)
					}
				}
			}
			if gaps != 2 {
				t.Errorf("%v at %s: got %d gaps, want 2", c.selectors, g.options.Self, gaps)
			}
		}
	}
}

// page polls once.
func (f *fixture) page(after string, topics []string) Batch {
	f.t.Helper()
	b, err := f.subscribe(after, topics...).Poll(f.t.Context(), 100)
	if err != nil {
		f.t.Fatal(err)
	}
	return b
}

func TestATopicThatIsNamedBesideItsPatternLosesNoGap(t *testing.T) {
	f := newFixture(t, 1, protocol.Policy{Pattern: "a.b", MaxEvents: 5})
	publish := func(texts ...string) {
		for _, text := range texts {
			f.publish("a.b", text)
		}
	}
	publish("1", "2", "3", "4", "5")
	b, err := f.subscribe("earliest", "a.*").Pull(3)
	if err != nil {
		t.Fatal(err)
	}
	publish("6", "7", "8", "9", "10")
	edge, _ := newEdge(t, f)
	for _, g := range []*fixture{f, edge} {
		got := textsOf(g.page(b.Cursor, []string{"a.*", "a.b"}))
		if want := []string{"gap a.b 4-5 expired", "6", "7", "8", "9", "10"}; !slices.Equal(got, want) {
			t.Errorf("at %s: got %q, want %q", g.options.Self, got, want)
		}
	}
}
