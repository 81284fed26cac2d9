package broker

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// loseQuorum makes partition 0 continue without its quorum.
func (f *fixture) loseQuorum() {
	f.t.Helper()
	f.propose(EncodeLostQuorum(time.Now().UnixNano()))
}

// survivor is a partition that has lost its quorum. It has three events of topic a.
type survivor struct {
	*fixture
	first, all, beyond string             // cursors after event 1, after event 3, and after two events that it never had
	before             protocol.Published // event 3
}

func newSurvivor(t *testing.T) survivor {
	f, lost := survivor{fixture: newFixture(t, 1)}, newFixture(t, 1)
	for i := 1; i <= 3; i++ {
		for _, g := range []*fixture{f.fixture, lost} {
			p, err := g.try(protocol.Publish{Event: protocol.Event{Topic: "a", ID: fmt.Sprint("id", i), Data: fmt.Append(nil, i)}})
			if err != nil {
				t.Fatal(err)
			}
			if f.before = p; i == 1 {
				f.first = p.Cursor
			}
		}
	}
	f.all = f.want(f.subscribe("earliest", "a"), "1", "2", "3")
	lost.publish("a", "lost 4")
	lost.publish("a", "lost 5")
	f.beyond = lost.want(lost.subscribe("earliest", "a"), "1", "2", "3", "lost 4", "lost 5")
	f.loseQuorum()
	return f
}

func TestReadersAreToldWhereAPartitionWentOnWithoutItsQuorum(t *testing.T) {
	f := newSurvivor(t)
	gap := "gap a 0-0 epoch_changed"
	f.want(f.subscribe(f.first, "a"), "2", "3", gap)
	f.want(f.subscribe(f.beyond, "a"), gap)
	told := f.want(f.subscribe(f.all, "a"), gap)
	p := f.publish("a", "4")
	if p.Offset != 4 || p.Epoch <= f.before.Epoch {
		t.Errorf("got offset %d of epoch %d, want 4 of one above %d", p.Offset, p.Epoch, f.before.Epoch)
	}
	f.want(f.subscribe(told, "a"), "4")
	f.want(f.subscribe(f.beyond, "a"), gap, "4")
	f.want(f.subscribe("earliest", "a"), "1", "2", "3", "4")
	f.want(f.subscribe("earliest", "**"), "1", "2", "3", "4")
	f.want(f.subscribe("-2", "a"), "3", "4")
	for _, e := range eventsOf(t, f.subscribe("earliest", "a"), 100) {
		if e.Epoch != p.Epoch {
			t.Errorf("%s: got epoch %d, want %d, that of later events", e.Data, e.Epoch, p.Epoch)
		}
	}
	if info, err := f.Topic(context.Background(), "a"); err != nil || info.Epoch != p.Epoch || info.LastOffset != 4 {
		t.Errorf("got %+v, %v, want epoch %d up to offset 4", info, err, p.Epoch)
	}
}

func TestPatternReadersAndReadersOfSeveralTopicsAreToldOfALostQuorumToo(t *testing.T) {
	f := newFixture(t, 1)
	f.publish("a", "1")
	f.publish("b", "2")
	pattern := f.want(f.subscribe("earliest", "*"), "1", "2")
	several := f.want(f.subscribe("earliest", "a", "b"), "1", "2")
	f.loseQuorum()
	f.publish("b", "3")
	f.want(f.subscribe(pattern, "*"), "gap * 0-0 epoch_changed", "3")
	f.want(f.subscribe(several, "a", "b"), "gap a 0-0 epoch_changed", "gap b 0-0 epoch_changed", "3")
}

func TestEachLostQuorumIsReportedBeforeTheEventsThatFollowIt(t *testing.T) {
	for _, selector := range []string{"a", "*"} {
		f, gap := newFixture(t, 1), "gap "+selector+" 0-0 epoch_changed"
		f.publish("a", "1")
		first := f.want(f.subscribe("earliest", selector), "1")
		f.loseQuorum()
		f.publish("a", "2")
		second := f.want(f.subscribe(first, selector), gap, "2")
		f.publish("a", "3")
		f.loseQuorum()
		f.publish("a", "4")
		f.loseQuorum()
		f.loseQuorum()
		f.publish("a", "5")
		f.want(f.subscribe(first, selector), gap, "2", "3", gap, "4", gap, "5")
		f.want(f.subscribe(second, selector), "3", gap, "4", gap, "5")
		f.want(f.subscribe("earliest", selector), "1", "2", "3", "4", "5")
	}
}

func TestAnEventFromBeforeALostQuorumIsStillKnownWhenItComesAgain(t *testing.T) {
	f := newSurvivor(t)
	p, err := f.try(protocol.Publish{Event: protocol.Event{Topic: "a", ID: "id3"}})
	if err != nil || !p.Duplicate || p.Offset != 3 || p.Epoch <= f.before.Epoch {
		t.Errorf("got %+v, %v, want the duplicate of offset 3 in the new epoch", p, err)
	}
}

func TestAPartitionRecreatedEmptyTellsReadersOfWhatItHad(t *testing.T) {
	empty := newFixture(t, 1)
	empty.loseQuorum()
	empty.publish("a", "new")
	empty.want(empty.subscribe(newSurvivor(t).beyond, "a"), "gap a 0-0 epoch_changed", "new")
	empty.want(empty.subscribe("earliest", "a"), "new")
}

func TestReadersOfAPartitionThatIsRecreatedEmptyAgainAreToldToo(t *testing.T) {
	recreated := func(begun time.Time) *fixture {
		f := newFixture(t, 1)
		f.propose(EncodeLostQuorum(begun.UnixNano()))
		return f
	}
	first, second := recreated(time.Now().Add(-time.Hour)), recreated(time.Now())
	first.publish("a", "lost 1")
	first.publish("a", "lost 2")
	cursor := first.want(first.subscribe("earliest", "a"), "lost 1", "lost 2")
	second.publish("a", "new")
	second.want(second.subscribe(cursor, "a"), "gap a 0-0 epoch_changed", "new")
}

// wantPlaces reads partition 0 as a webhook does, which must reach the end in a few steps.
func (f *fixture) wantPlaces(events, gaps int) {
	f.t.Helper()
	part := f.logs[0].partition
	after, found, told := uint64(0), 0, 0
	for range 5 {
		places, lost, reached := part.Places(nil, after, part.End()+100, 10, func(string) bool { return true })
		found, told, after = found+len(places), told+len(lost), reached
	}
	if found != events || told != gaps || after != part.End() {
		f.t.Errorf("got %d places, %d gaps, up to %d, want %d, %d and %d", found, told, after, events, gaps, part.End())
	}
}

func TestAWebhookPassesALostQuorumAtOnce(t *testing.T) {
	f := newSurvivor(t)
	f.publish("a", "4")
	f.wantPlaces(4, 1)
}

func TestAWebhookGetsAGapForEachLostQuorumSinceItsTopicWasCreated(t *testing.T) {
	f := newFixture(t, 1)
	for gaps := range 3 {
		f.loseQuorum()
		f.publish("a", "x")
		f.wantPlaces(gaps+1, gaps)
	}
}

func TestAReplicaFilledAfterALostQuorumIsTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSurvivor(t)
		f.publish("a", "4")
		state, received := sentBy(t, f.logs[0].partition)
		other := newFixture(t, 1)
		if err := other.logs[0].partition.Restore(state, received); err != nil {
			t.Fatal(err)
		}
		other.logs[0].entries = f.logs[0].entries[:len(f.logs[0].entries):len(f.logs[0].entries)]
		for _, g := range []*fixture{f.fixture, other} {
			if p := g.publish("a", "5"); p.Offset != 5 {
				t.Errorf("got offset %d, want 5", p.Offset)
			}
			g.want(g.subscribe(f.all, "a"), "gap a 0-0 epoch_changed", "4", "5")
			g.want(g.subscribe(f.beyond, "a"), "gap a 0-0 epoch_changed", "4", "5")
			g.want(g.subscribe("earliest", "a"), "1", "2", "3", "4", "5")
		}
	})
}
