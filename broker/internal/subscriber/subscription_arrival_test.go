package subscriber

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// play applies steps to the topic a.1, a second apart. Any step but delete, expire and compact is an event.
func (f *fixture) play(steps ...string) {
	probe := f.replicas[0].Probe()
	for _, step := range steps {
		time.Sleep(time.Second)
		switch step {
		case "delete":
			f.apply("a.1", command.EncodeDelete(time.Now().UnixNano(), "a.1"))
		case "expire":
			time.Sleep(30 * 24 * time.Hour)
			probe.Trim(time.Now(), time.Now())
		case "compact":
			if err := probe.CutSegment(); err != nil {
				f.t.Fatal(err)
			}
			probe.Trim(time.Now(), time.Now())
			if err := probe.Rewrite(); err != nil {
				f.t.Fatal(err)
			}
		default:
			f.publish("a.1", step)
		}
	}
	time.Sleep(time.Second)
}

// arrivalCases are the steps before and after a subscriber's arrival, and what it gets when it finally has a position.
var arrivalCases = map[string]struct{ before, after, want []string }{
	"expired":                 {[]string{"1"}, []string{"2", "3", "expire", "4"}, []string{"gap a.1 2-3 expired", "4"}},
	"deleted":                 {[]string{"1"}, []string{"2", "3", "delete", "new"}, []string{"gap a.1 2-3 deleted", "new"}},
	"expired and unindexed":   {[]string{"1"}, []string{"2", "expire", "compact", "3"}, []string{"gap a.1 1-2 expired", "3"}},
	"deleted and unindexed":   {nil, []string{"1", "delete", "compact"}, []string{"gap a.1 1-1 deleted"}},
	"older events expire":     {[]string{"1"}, []string{"expire", "2"}, []string{"2"}},
	"older events deleted":    {[]string{"1"}, []string{"delete", "new"}, []string{"new"}},
	"earlier unindexed loss":  {[]string{"1", "expire", "compact"}, []string{"2"}, []string{"2"}},
	"idle since earlier loss": {[]string{"1", "delete", "compact"}, nil, nil},
}

// forEachReader runs a test by name and by pattern, on the node that has the replica and on one that asks it.
func forEachReader(t *testing.T, test func(t *testing.T, leader, node *fixture, selector string)) {
	for _, selector := range []string{"a.1", "a.*"} {
		for _, where := range []string{"local", "remote"} {
			t.Run(selector+"/"+where, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					leader := newFixture(t, 1, protocol.Policy{Pattern: "a.*", MaxAge: "1h"})
					node := leader
					if where == "remote" {
						f := newFollower(t)
						f.leader, node = leader, f.fixture
						f.remote.Store(leader)
					}
					test(t, leader, node, selector)
				})
			})
		}
	}
}

func wantPage(t *testing.T, s *Subscription, want ...string) {
	t.Helper()
	s.Settle(t.Context())
	if b, err := s.Pull(10); err != nil || !s.Begun() || !slices.Equal(textsOf(b), want) {
		t.Errorf("got %q, %v, begun %t, want %q", textsOf(b), err, s.Begun(), want)
	}
}

func TestAProvisionalCursorReportsWhatWasLostSinceItWasIssued(t *testing.T) {
	for name, c := range arrivalCases {
		t.Run(name, func(t *testing.T) {
			forEachReader(t, func(t *testing.T, leader, node *fixture, selector string) {
				selectors, _ := protocol.ParseSelectors([]string{selector})
				leader.play(c.before...)
				cursor := node.StartCursor(selectors, wire.Start{Kind: wire.StartLatest})
				leader.play(c.after...)
				wantPage(t, node.subscribe(cursor, selector), c.want...)
			})
		})
	}
}

func TestAProvisionalCursorOfTheLastEventsReportsLaterLosses(t *testing.T) {
	forEachReader(t, func(t *testing.T, leader, node *fixture, selector string) {
		selectors, _ := protocol.ParseSelectors([]string{selector})
		salt, _ := node.CursorSalt()
		cursor := wire.CursorAt(selectors, time.Now(), salt)
		cursor.Wide, cursor.Last = true, 1
		leader.play("1", "2", "expire", "compact", "3")
		wantPage(t, node.subscribe(cursor.Text(salt), selector), "gap a.1 1-2 expired", "3")
	})
}

func TestASubscriberThatWaitsForItsPositionGetsTheGapsOfThatTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t)
		f.remote.Store(f.fixture) // which serves nothing
		time.Sleep(time.Second)
		s := f.subscribe("latest", "a.1")
		s.Settle(t.Context())
		f.leader.play("2", "delete", "new")
		f.remote.Store(f.leader)
		wantPage(t, s, "gap a.1 2-2 deleted", "new")
	})
}

func TestTheCursorOfAnEarlierArrivalKeepsItsTimeAndItsGaps(t *testing.T) {
	forEachReader(t, func(t *testing.T, leader, node *fixture, selector string) {
		selectors, _ := protocol.ParseSelectors([]string{selector})
		start := wire.Start{Kind: wire.StartTime, Time: time.Now(), Arrival: true}
		leader.play("1", "delete", "new")
		wantPage(t, node.subscribe(node.StartCursor(selectors, start), selector), "gap a.1 1-1 deleted", "new")
	})
}

func TestAStartAtATimeReportsNoEarlierLoss(t *testing.T) {
	forEachReader(t, func(t *testing.T, leader, node *fixture, selector string) {
		after := "@" + time.Now().UTC().Format(time.RFC3339)
		leader.play("1", "delete", "new")
		wantPage(t, node.subscribe(after, selector), "new")
	})
}
