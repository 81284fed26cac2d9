package subscriber

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// cursorAfterRecovery forces a recovery on a fixture with one partition, and returns a cursor at the end of a.1.
func (f *fixture) cursorAfterRecovery() string {
	f.apply("a.1", command.EncodeLostQuorum(time.Now().UnixNano()))
	f.publish("a.1", "recovered")
	_, cursor := drain(f.t, f.subscribe("earliest", "a.1"), 10)
	return cursor
}

func wantPoll(t *testing.T, s *Subscription, want ...string) Batch {
	t.Helper()
	b, err := s.Poll(t.Context(), 10)
	if got := textsOf(b); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	return b
}

func TestACursorFromAnUnknownRecoveryRestartsOnlyOnceTheLeaderResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cursor := newFollower(t), newFixture(t, 1).cursorAfterRecovery()
		f.cutOff.Store(true)
		s := f.subscribe(cursor, "a.1")
		if b := wantPoll(t, s); b.UpToDate || b.Cursor != cursor {
			t.Errorf("without a leader: got %+v, want the same cursor, not up to date", b)
		}
		f.cutOff.Store(false)
		cursor = wantPoll(t, s, "gap a.1 0-0 epoch_changed", "old").Cursor
		f.leader.publish("a.1", "new")
		wantPoll(t, f.subscribe(cursor, "a.1"), "new")
	})
}

func TestACursorFromAnUnknownRecoveryKeepsTheSubscribersOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.publish("a.1", "history")
		start := wire.Start{Kind: wire.StartCursor, Cursor: newFixture(t, 1).cursorAfterRecovery()}
		subscribe := func(o Options) *Subscription {
			s, err := f.Subscribe(f.subscribe("latest", "a.1").Selectors(), start, o)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(s.Close)
			return s
		}
		listener := subscribe(Options{OnlyNew: true})
		wantPoll(t, listener, "gap a.1 0-0 epoch_changed")
		f.publish("a.1", "new")
		wantPoll(t, listener, "new")
		if _, err := subscribe(Options{OnGapError: true}).Poll(t.Context(), 10); protocol.CodeOf(err) != protocol.EventsGone {
			t.Errorf("got %v, want events_gone", err)
		}
	})
}

func TestACursorFromARecoveryThatTheLeaderHasResumesExactly(t *testing.T) {
	for name, counted := range map[string]bool{"the id counts it, so no leader is needed": true, "only the leader knows it": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFollower(t)
				if f.cutOff.Store(counted); counted {
					f.node.Catalog().ClusterID = wire.RecoveredID("c1", "mark")
				}
				cursor := f.leader.cursorAfterRecovery()
				f.leader.publish("a.1", "new")
				wantPoll(t, f.subscribe(cursor, "a.1"), "new")
			})
		})
	}
}

func TestAnOnlyReplicaThatDoesNotServeYetRefutesNoCursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t)
		f.node.Leaders = f.leader.node.Leaders
		f.serving.Store(true)
		cursor := f.cursorAfterRecovery()
		f.publish("a.1", "new")
		f.serving.Store(false)
		s := f.subscribe(cursor, "a.1")
		wantPoll(t, s)
		f.serving.Store(true)
		wantPoll(t, s, "new")
	})
}

// The cluster has returned to a survivor that was recovered earlier, or with a slower clock.
func TestACursorFromALongerLeapGetsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		f.node.Catalog().ClusterID = wire.RecoveredID("c1", "mark")
		f.apply("a.1", command.EncodeLostQuorum(time.Now().Add(-time.Second).UnixNano()))
		f.publish("a.1", "new")
		wantPoll(t, f.subscribe(newFixture(t, 1).cursorAfterRecovery(), "a.1"), "gap a.1 0-0 epoch_changed", "new")
	})
}

func TestAConsumerStartsAtACursorOnlyIfTheLeaderHasItsRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cursor := newFollower(t), newFixture(t, 1).cursorAfterRecovery()
		check := func() error { return f.CheckStart([]string{"a.1"}, cursor) }
		if err := check(); protocol.CodeOf(err) != protocol.BadCursor {
			t.Errorf("an unknown recovery: got %v, want bad_cursor", err)
		}
		cursor, f.node.Catalog().ClusterID = f.leader.cursorAfterRecovery(), wire.RecoveredID("c1", "mark")
		f.cutOff.Store(true)
		if err := check(); protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("without a leader: got %v, want no_leader", err)
		}
		f.cutOff.Store(false)
		if err := check(); err != nil {
			t.Errorf("the leader's recovery: %v", err)
		}
	})
}

func TestTheErrorForALossOfUnknownSizeNamesNoOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		s, err := f.Subscribe(f.subscribe("latest", "a.1").Selectors(), wire.Start{Kind: wire.StartLatest}, Options{OnGapError: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		wantPoll(t, s)
		f.cursorAfterRecovery()
		_, err = s.Poll(t.Context(), 10)
		if want := "events of a.1 may be missing"; protocol.CodeOf(err) != protocol.EventsGone || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want events_gone with %q", err, want)
		}
	})
}

func TestACursorThatWasAcceptedWithoutALeaderIsCheckedOnceThereIsOne(t *testing.T) {
	for _, lost := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFollower(t)
			f.node.Catalog().ClusterID = wire.RecoveredID("c1", "mark")
			issuer := f.leader
			if lost {
				issuer = newFixture(t, 1)
			}
			f.cutOff.Store(true)
			s := f.subscribe(issuer.cursorAfterRecovery(), "a.1")
			time.Sleep(time.Minute)
			cursor := wantPoll(t, s).Cursor
			f.cutOff.Store(false)
			time.Sleep(10 * time.Second)
			if f.leader.publish("a.1", "new"); !lost {
				wantPoll(t, s, "new")
				return
			}
			if _, err := s.Pull(10); protocol.CodeOf(err) != protocol.NoLeader {
				t.Errorf("got %v, want an error after which clients resume", err)
			}
			wantPoll(t, f.subscribe(cursor, "a.1"), "gap a.1 0-0 epoch_changed", "old", "new")
		})
	}
}

func TestTheCheckOfAConsumersCursorWaitsForAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t)
		cursor := f.leader.cursorAfterRecovery()
		f.cutOff.Store(true)
		defer time.AfterFunc(3*time.Second, func() { f.cutOff.Store(false) }).Stop()
		if err := f.CheckStart([]string{"a.1"}, cursor); err != nil {
			t.Error(err)
		}
	})
}
