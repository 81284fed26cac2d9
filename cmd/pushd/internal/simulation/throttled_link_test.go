package simulation

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"
)

const (
	throttledRate = 64 << 10 // bytes per second
	throttledText = "has a throttled link"
)

// onThrottledLinks runs a test on three storage nodes that lead one partition each, and an edge node.
func onThrottledLinks(t *testing.T, test func(s rentedSite)) {
	inSim(t, func(_ *testing.T, world *sim) { test(foundEvenlyLed(world)) })
}

// foundEvenlyLed starts the nodes of [onThrottledLinks].
func foundEvenlyLed(world *sim) rentedSite {
	s := rentedSite{site: site{world, simFounders}}
	s.edges, s.partitions = true, simFounders
	s.found()
	s.start(simFounders)
	s.within(time.Minute, "evenly spread leaders", func() bool { return s.whole() && s.evenlyLed() })
	return s
}

func (s rentedSite) evenlyLed() bool {
	return !slices.ContainsFunc([]int{0, 1, 2}, func(i int) bool { return len(s.node(i).Control.Leading()) != 1 })
}

// topicLedBy returns a topic of a partition that a node leads.
func (s rentedSite) topicLedBy(i int) string {
	return s.topicOf(slices.Min(slices.Collect(maps.Keys(s.node(i).Control.Leading()))))
}

// flood publishes at the edge node, to each topic more than a throttled link carries to two followers. stop returns after how
// long the last publish that failed was sent.
func (s rentedSite) flood(topics ...string) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(s.Context())
	began, edge := time.Now(), s.node(simFounders)
	var mu sync.Mutex // guards lastFailure
	var lastFailure time.Duration
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			for _, topic := range topics {
				wg.Go(func() {
					sent, event := time.Since(began), newEvent(topic, fmt.Sprint(began.UnixNano(), "-", n))
					event.Event.Data = bytes.Repeat([]byte("x"), throttledRate/4)
					if _, err := edge.Broker.Publish(s.Context(), &event); err != nil {
						mu.Lock()
						defer mu.Unlock()
						lastFailure = max(lastFailure, sent)
					}
				})
			}
			time.Sleep(200 * time.Millisecond)
		}
	})
	return sync.OnceValue(func() time.Duration {
		cancel()
		wg.Wait()
		return lastFailure
	})
}

// wantNoVerdictFor checks for a while that no node takes its link for throttled.
func (s rentedSite) wantNoVerdictFor(d time.Duration) {
	s.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Second) {
		for _, i := range s.up() {
			if s.node(i).probe().Report().Throttled {
				s.Fatalf("after %v, %s has given up its leaderships", time.Since(began), s.name(i))
			}
		}
	}
}

func TestAThrottledLeaderLeadsNothingUntilItsLinkRecovers(t *testing.T) {
	// At the lowest rate, heartbeats can be late too. The leader is then deposed, and looks sound again once its link has drained.
	for victim, rate := range []int{throttledRate, throttledRate * 3 / 2, throttledRate * 3 / 4} {
		if testing.Short() && victim > 0 {
			break
		}
		onThrottledLinks(t, func(s rentedSite) {
			topic := s.topicLedBy(victim)
			s.net.Throttle(host(victim), rate)
			stop := s.flood(topic)
			defer stop()
			time.Sleep(20 * time.Second)
			if last := stop(); last > 10*time.Second {
				s.Errorf("a publish failed that was sent %v after %s was throttled", last, s.name(victim))
			}

			// The link is idle now, and passes every probe.
			won := s.node(victim).Control.StoreStats().Leaderships
			time.Sleep(45 * time.Second)
			if led := s.node(victim).Control.Leading(); len(led) > 0 || s.node(victim).Control.StoreStats().Leaderships > won {
				s.Errorf("%s has led again while throttled, and now leads %v", s.name(victim), led)
			}
			for _, i := range s.up() {
				if !s.statusSays(i, "node "+s.name(victim)+" "+throttledText) {
					s.Errorf("%s: got %+v, want %s named", s.name(i), s.health(i), s.name(victim))
				}
			}

			s.Heal()
			s.within(15*time.Second, "the leadership back, and no problem", func() bool { return s.evenlyLed() && !s.statusSays(0, throttledText) })
		})
	}
}

func TestAThrottledLeaderStaysIfNoOtherWouldDoBetter(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for name, c := range map[string]struct{ throttled, flooded, down []int }{
		"a throttled follower":             {throttled: []int{1}, flooded: []int{0}},
		"equal links, one of them filled":  {throttled: []int{0, 1, 2}, flooded: []int{0}},
		"equal links, all of them filled":  {throttled: []int{0, 1, 2}, flooded: []int{0, 1, 2}},
		"two throttled nodes":              {throttled: []int{0, 1}, flooded: []int{0, 1}},
		"a follower is down":               {throttled: []int{0}, flooded: []int{0}, down: []int{1}},
		"both followers are down":          {flooded: []int{0}, down: []int{1, 2}},
		"a throttled link with no traffic": {throttled: []int{0}},
	} {
		t.Run(name, func(t *testing.T) {
			onThrottledLinks(t, func(s rentedSite) {
				var topics []string
				for _, i := range c.flooded {
					topics = append(topics, s.topicLedBy(i))
				}
				for _, i := range c.throttled {
					s.net.Throttle(host(i), throttledRate)
				}
				for _, i := range c.down {
					s.Crash(i)
				}
				before := s.leaderships()
				defer s.flood(topics...)()
				s.wantNoVerdictFor(25 * time.Second)
				s.Logf("%d elections", s.leaderships()-before)
			})
		})
	}
}

// Its entries are late, and its calls much slower than those of its followers.
func TestADistantLeaderWhoseFollowersHaveSlowDisksStays(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onRentedDisks(t, 1, func(s rentedSite) {
		s.net.Degrade(host(0), 0, 50*time.Millisecond)
		s.delayAll(1900*time.Millisecond, 1, 2)
		defer s.keepPublishing()()
		s.wantNoVerdictFor(25 * time.Second)
	})
}

// Whatever a busy process reads is late, also from itself.
func TestABusyLeaderIsNotTakenForThrottled(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onThrottledLinks(t, func(s rentedSite) {
		defer s.flood(s.topicLedBy(0))()
		s.net.Degrade(host(0), 0, 250*time.Millisecond)
		s.wantNoVerdictFor(25 * time.Second)
	})
}

func TestAPausedLeaderIsNotTakenForThrottled(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onThrottledLinks(t, func(s rentedSite) {
		defer s.flood(s.topicLedBy(0))()
		for _, pause := range []time.Duration{250 * time.Millisecond, 700 * time.Millisecond, 2 * time.Second, 6 * time.Second} {
			s.net.Pause(host(0))
			time.Sleep(pause)
			s.net.Resume(host(0))
			s.wantNoVerdictFor(4 * time.Second)
		}
	})
}

func TestAReplicaThatCatchesUpOverAFullLinkMovesNoLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onThrottledLinks(t, func(s rentedSite) {
		topic := s.topicLedBy(0)
		s.Crash(1)
		stop := s.flood(topic)
		time.Sleep(20 * time.Second)
		stop()
		s.net.Throttle(host(0), throttledRate)
		s.start(1)
		defer s.keepPublishing()()
		s.wantNoVerdictFor(25 * time.Second)
	})
}

// The throttled node is a last resort, not excluded.
func TestAThrottledNodeIsHandedNoLeadershipButKeepsItsVote(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onThrottledLinks(t, func(s rentedSite) {
		topic := s.topicLedBy(0)
		s.net.Throttle(host(0), throttledRate)
		stop := s.flood(topic)
		time.Sleep(20 * time.Second)
		stop()
		time.Sleep(10 * time.Second)
		for _, i := range []int{1, 2} {
			s.node(i).Control.HandAllOver(s.Context())
			if led := s.node(0).Control.Leading(); len(led) > 0 {
				s.Errorf("%s handed %v to the throttled node", s.name(i), led)
			}
		}
		s.Crash(1)
		for p := range uint16(s.partitions) {
			s.wrong(s.publishAt(2, s.topicOf(p), "after"))
		}
	})
}

func TestTheStatusNamesAThrottledNodeWhoseReportsAreLate(t *testing.T) {
	onThrottledLinks(t, func(s rentedSite) {
		named := func() bool { return s.statusSays(1, "node "+s.name(0)+" "+throttledText) }
		s.net.Throttle(host(0), throttledRate)
		stop := s.flood(s.topicLedBy(0))
		defer stop()
		s.within(30*time.Second, "the throttled node named", named)
		stop()
		s.net.Throttle(host(0), 500) // as if its own clients filled the link
		for range 5 {
			if !named() {
				s.Fatalf("got %+v, want %s named", s.health(1), s.name(0))
			}
		}
		s.Heal()
		s.within(2*time.Minute, "no throttled link", func() bool { return !named() })
	})
}

func TestADrainRemembersAThrottledNodeWhoseReportsAreLate(t *testing.T) {
	onThrottledLinks(t, func(s rentedSite) {
		s.throttleUntilNamed(0)
		s.net.Throttle(host(0), 500)
		s.drain(1)
		if led := s.node(1).Control.Leading(); len(led) > 0 {
			s.Errorf("%s still leads %v", s.name(1), led)
		}
		if led := s.node(0).Control.Leading(); len(led) > 0 {
			s.Errorf("%s handed %v to the throttled node", s.name(1), led)
		}
	})
}

func TestARestartEndsTheVerdictAlthoughNoReportArrives(t *testing.T) {
	onThrottledLinks(t, func(s rentedSite) {
		s.throttleUntilNamed(0)
		s.Crash(0)
		s.net.Throttle(host(0), 500)
		s.start(0)
		s.within(time.Minute, "no throttled link", func() bool { return !s.statusSays(1, throttledText) })
	})
}

// drain hands over what a node leads. Without the announcement, another node could hand a group back meanwhile.
func (s rentedSite) drain(i int) {
	control := s.node(i).Control
	control.BeginDrain()
	control.AnnounceDrain(s.Context())
	control.HandAllOver(s.Context())
}

// throttleUntilNamed returns when the next node knows that this one is throttled, and the link is idle again.
func (s rentedSite) throttleUntilNamed(i int) {
	s.net.Throttle(host(i), throttledRate)
	stop := s.flood(s.topicLedBy(i))
	defer stop()
	s.within(30*time.Second, "the throttled node named", func() bool { return s.statusSays(i+1, throttledText) })
	stop()
	s.within(time.Minute, "a warning alone", func() bool { return len(s.health(i+1).Problems) == 0 && s.statusSays(i+1, throttledText) })
}

func TestAModestLinkEndsTheVerdictAndNoneMakesTheClusterUnhealthy(t *testing.T) {
	onThrottledLinks(t, func(s rentedSite) {
		s.throttleUntilNamed(0)
		s.net.Throttle(host(0), 25e6/8)
		s.within(time.Minute, "the leadership back", func() bool { return s.evenlyLed() && !s.statusSays(1, throttledText) })
	})
}

// Until the verdict ends, a second throttled node has no two followers that would lead better. Calls to it fail, because a
// real link that is full drops packets.
func TestAVerdictEndsPromptlyAlthoughCallsToAnotherNodeFail(t *testing.T) {
	for other := 1; other <= 2; other++ {
		t.Run(fmt.Sprint(other), func(t *testing.T) {
			onThrottledLinks(t, func(s rentedSite) {
				recovered := func() bool { return !s.node(0).probe().Report().Throttled }
				s.throttleUntilNamed(0)
				time.Sleep(35 * time.Second)
				if recovered() {
					s.Fatalf("the verdict on %s has ended, although its link is still throttled", s.name(0))
				}
				s.Heal()
				s.net.Throttle(host(other), 500)
				s.within(15*time.Second, "the end of the verdict", recovered)
			})
		})
	}
}
