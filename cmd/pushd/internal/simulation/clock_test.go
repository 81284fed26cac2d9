package simulation

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// TestAWallClockThatJumpsDeletesNothing has the wall clocks of a follower and of the leader jump two days ahead for a
// while, which is more than events are kept for, and restarts a node whose clock is wrong.
func TestAWallClockThatJumpsDeletesNothing(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		var want []string
		publish := func(at int) {
			want = append(want, fmt.Sprint("event-", len(want)))
			if err := s.publishAt(at, simTopic, want[len(want)-1]); err != nil {
				t.Fatal(err)
			}
		}
		publish(0)
		for _, c := range []struct {
			name     string
			who      func() int
			ahead    time.Duration
			restarts bool
		}{
			{"a follower's", func() int { return (s.leader() + 1) % simFounders }, 48 * time.Hour, false},
			{"the leader's", s.leader, 48 * time.Hour, false},
			{"a restarted leader's", s.leader, 48 * time.Hour, true},
			{"the leader's, back", s.leader, -48 * time.Hour, false},
		} {
			i := c.who()
			s.SetClock(i, c.ahead)
			if c.restarts {
				s.Crash(i)
				s.start(i)
				s.within(time.Minute, "the cluster whole again", s.whole)
			}
			for range 3 {
				time.Sleep(2 * time.Second)
				publish(i)
			}
			for at := range simFounders {
				if got := s.history(at); !slices.Equal(got, want) {
					t.Errorf("%s clock is %v ahead: node %d has %q, want %q", c.name, c.ahead, at+1, got, want)
				}
			}
			s.SetClock(i, 0)
		}
		time.Sleep(2 * time.Second)
		if err := s.node(0).Policies.Put(t.Context(), protocol.Policy{Pattern: simTopic, MaxAge: "2s"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for at := range simFounders {
			if got := s.history(at); len(got) != 0 {
				t.Errorf("a second after max_age was set to 2s, node %d has %q, want nothing", at+1, got)
			}
		}
	})
}

// history is what a reader gets at a node, gaps included. No event may be from the future.
func (s *sim) history(at int) (got []string) {
	s.Helper()
	selectors, err := protocol.ParseSelectors([]string{simTopic})
	if err != nil {
		s.Fatal(err)
	}
	sub, err := s.node(at).Broker.Subscribe(selectors, wire.Start{Kind: wire.StartEarliest}, broker.SubscribeOptions{})
	if err != nil {
		s.Fatal(err)
	}
	defer sub.Close()
	sub.Settle(context.Background())
	b, err := sub.Pull(1000)
	if err != nil {
		s.Fatal(err)
	}
	for _, item := range b.Items {
		if item.Gap != nil {
			got = append(got, fmt.Sprintf("gap %d-%d", item.Gap.From, item.Gap.To))
			continue
		}
		if ahead := time.Until(time.Unix(0, item.Event.Time)); ahead > time.Second {
			s.Errorf("%s is from %v ahead", item.Event.Data, ahead)
		}
		got = append(got, string(item.Event.Data))
	}
	return got
}

// While a leader is silent, latest is the time of arrival. A node that lags would give history to a subscriber without
// the permission, and one that is ahead would skip events.
func TestSlowCallsDoNotMoveTheTimeOfNodesWhoseClocksAgree(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		for end := time.Now().Add(35 * time.Second); time.Now().Before(end); {
			s.Freeze(0)
			time.Sleep(150 * time.Millisecond)
			s.Thaw(0)
			time.Sleep(20 * time.Millisecond)
			for i := range simFounders {
				if now, err := s.node(i).Control.Now(); err != nil || !now.Equal(time.Now()) {
					t.Fatalf("%s: got a time that is %v ahead and %v, want that of the clocks", s.name(i), time.Until(now), err)
				}
			}
		}
	})
}

func TestClocksThatAreAllAYearAheadForMinutesDeleteNothing(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const year = 365 * 24 * time.Hour
		c := s.clockClient()
		s.found()
		s.wrong(c.publish(0, simTopic, "kept"))
		s.setClocks(year, year, year)
		time.Sleep(2 * time.Minute)
		s.wantTime(0, s.up()...)
		health := c.status(1).Health
		wantText(t, "the health", fmt.Sprint(health.Status, health.Problems), "degraded", "most clocks have jumped 8760h0m0s ahead", "stop all nodes")
		s.setClocks()
		if health := c.status(1).Health; health.Status != protocol.ClusterHealthy {
			t.Errorf("got %+v after the clocks were corrected, want a healthy cluster", health)
		}
		if page, err := c.poll(2, witness.AdminKey, simTopic, "earliest"); len(page.Events) != 1 {
			t.Errorf("got %+v and %v, want the event", page, err)
		}

		s.restartAhead(year, true) // as the status advises
		s.wantTime(year, s.up()...)
	})
}

func TestEventsThatFollowASuspensionOfThreeDaysAreKept(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const asleep = 72 * time.Hour
		c := s.clockClient()
		s.found()
		s.suspendAll(asleep)
		s.wrong(c.publish(0, simTopic, "new"))
		s.wantTime(asleep, s.up()...)
		time.Sleep(90 * time.Second)
		if page, err := c.poll(2, witness.AdminKey, simTopic, "earliest"); len(page.Events) != 1 {
			t.Errorf("got %+v and %v, want the event", page, err)
		}
	})
}
