package simulation

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
)

// expectBalancer has a balancer check some nodes, so that they serve for their whole notice when they stop.
func (s rentedSite) expectBalancer(nodes ...int) {
	for range 2 {
		for _, i := range nodes {
			s.node(i).NoteProbe("balancer")
		}
		time.Sleep(10 * time.Second)
	}
}

// keepRequesting starts a request at every tick, and reports those that fail. stop returns how long the slowest one took.
func (s rentedSite) keepRequesting(tick time.Duration, request func(n int) error) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(s.Context())
	var mu sync.Mutex // guards longest
	var longest time.Duration
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			wg.Go(func() {
				began := time.Now()
				s.wrong(request(n))
				mu.Lock()
				defer mu.Unlock()
				longest = max(longest, time.Since(began))
			})
			time.Sleep(tick)
		}
	})
	return sync.OnceValue(func() time.Duration {
		cancel()
		wg.Wait()
		s.Logf("the slowest request took %v", longest)
		return longest
	})
}

// publishEverywhere is keepRequesting with publishes at the edge node, to each partition in turn.
func (s rentedSite) publishEverywhere(tick time.Duration) (stop func() time.Duration) {
	var topics []string
	for p := range uint16(s.partitions) {
		topics = append(topics, s.topicOf(p))
	}
	return s.keepRequesting(tick, func(n int) error { return s.publishAt(s.storage, topics[n%len(topics)], fmt.Sprint(n)) })
}

func (s rentedSite) changeCatalogAt(i, n int) error {
	_, err := s.node(i).Catalog.Change(s.Context(), catalog.PutPolicy{Policy: protocol.Policy{Pattern: "orders", MaxEvents: uint64(n + 1)}})
	return err
}

// beginStop stops some nodes together. wait returns when they have exited.
func (s rentedSite) beginStop(nodes ...int) (wait func()) {
	var stops sync.WaitGroup
	for _, i := range nodes {
		stops.Go(func() { s.Stop(i) })
	}
	return stops.Wait
}

func (s rentedSite) delayLinks(d time.Duration) {
	for i := range s.storage {
		s.net.Degrade(host(i), 0, d)
	}
}

func TestAStoppingNodeGetsNoGroupBeforeItsAnnouncementArrives(t *testing.T) {
	for _, silent := range []int{1, 2} {
		t.Run(fmt.Sprint(silent), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				s.delayLinks(time.Millisecond)
				control := s.node(silent).Control
				led := control.Leading()
				control.BeginDrain()
				s.drain(0)
				time.Sleep(time.Second)
				if got := control.Leading(); len(got) > len(led) {
					s.Errorf("%s led %v, and now leads %v", s.name(silent), led, got)
				}
				if got := s.node(0).Control.Leading(); len(got) > 0 {
					s.Errorf("%s still leads %v, although another node stays", s.name(0), got)
				}
			})
		})
	}
}

func TestStoppingNodesDoNotHandGroupsToEachOther(t *testing.T) {
	for _, stopping := range [][]int{{0}, {0, 1}, {1, 2}, {0, 1, 2}} {
		t.Run(fmt.Sprint(stopping), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				s.delayLinks(time.Millisecond)
				s.expectBalancer(stopping...)
				groups := s.groupsOf(0)
				var terms []uint64
				for _, g := range groups {
					terms = append(terms, g.Term())
				}
				stop := s.publishEverywhere(30 * time.Millisecond)
				defer s.beginStop(stopping...)()
				time.Sleep(3 * time.Second)
				stop()
				for i, g := range groups {
					if elections := g.Term() - terms[i]; elections > 1 {
						s.Errorf("group %d: got %d elections, want at most one", g.ID(), elections)
					}
				}
				for _, i := range stopping {
					if led := s.node(i).Control.Leading(); len(led) > 0 && len(stopping) < s.storage {
						s.Errorf("%s still leads %v, although another node stays", s.name(i), led)
					}
				}
			})
		})
	}
}

// The last node to begin its stop leads every group, and exits first.
func TestAStaggeredStopOfAllNodesFailsNoPublishWhileAQuorumServes(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.delayLinks(time.Millisecond)
		s.expectBalancer(0, 1)
		stop := s.publishEverywhere(10 * time.Millisecond)
		defer s.beginStop(0, 1)()
		time.Sleep(time.Second)
		defer s.beginStop(2)()
		time.Sleep(3 * time.Second)
		stop()
	})
}

// A transfer to the faulty voter would hold up publishes for a second or more.
func TestADrainPassesOverAVoterThatHasJustFailed(t *testing.T) {
	for name, strike := range map[string]func(rentedSite, int){
		"frozen":    rentedSite.Freeze,
		"full disk": func(s rentedSite, i int) { s.LeaveFree(i, 0.9) },
		"hung disk": func(s rentedSite, i int) { s.DelaySyncs(i, nemesis.Forever) },
	} {
		for faulty := 1; faulty <= 2; faulty++ {
			t.Run(fmt.Sprint(name, "/", faulty), func(t *testing.T) {
				onRentedDisks(t, 1, func(s rentedSite) {
					s.within(time.Minute, "evenly spread leaders", s.evenlyLed)
					topic := s.topicLedBy(0)
					strike(s, faulty)
					defer s.Thaw(faulty)
					if name != "frozen" {
						s.wrong(s.publishAt(0, topic, "shows the disk's trouble"))
						time.Sleep(1500 * time.Millisecond)
					}
					began := time.Now()
					s.drain(0)
					s.wrong(s.publishAt(0, topic, "afterwards"))
					r, _ := s.node(3 - faulty).probe().Replica(s.node(0).Catalog.Current().PartitionOf(topic))
					if took := time.Since(began); !r.IsLeader() || took > 500*time.Millisecond {
						s.Errorf("the sound node leads: got %t after %v, want true within 500ms", r.IsLeader(), took)
					}
				})
			})
		}
	}
}

func TestAFullNodeTakesOverIfNoOtherHasRoom(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.LeaveFree(1, 0.9)
		s.LeaveFree(2, 0.9)
		s.within(time.Minute, "the node with room leading", func() bool { return len(s.node(0).Control.Leading()) == s.partitions })
		s.drain(0)
		if led := s.node(0).Control.Leading(); len(led) > 0 {
			s.Errorf("%s still leads %v", s.name(0), led)
		}
	})
}

func TestARecoveredNodeGetsItsLeadershipBackWhileAnotherStaysFull(t *testing.T) {
	for recovered := 1; recovered <= 2; recovered++ {
		t.Run(fmt.Sprint(recovered), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				s.LeaveFree(1, 0.9)
				s.LeaveFree(2, 0.9)
				s.within(time.Minute, "the node with room leading", func() bool { return len(s.node(0).Control.Leading()) == s.partitions })
				s.LeaveFree(recovered, 0)
				s.within(time.Minute, "room on its disk", func() bool { return !s.node(recovered).probe().Report().NoRoom })
				s.within(3*time.Second, "its leadership", func() bool { return len(s.node(recovered).Control.Leading()) > 0 })
				if led := s.node(3 - recovered).Control.Leading(); len(led) > 0 {
					s.Errorf("the full node leads %v", led)
				}
			})
		})
	}
}

func TestAQuorumThatStopsBesideAFullNodeStoresEventsUntilItExits(t *testing.T) {
	for name, delay := range map[string]time.Duration{"prompt reports": 0, "late reports": 120 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				s.LeaveFree(1, 0.9)
				s.expectBalancer(0, 2)
				s.net.Degrade(host(1), 0, delay)
				stop := s.publishEverywhere(100 * time.Millisecond)
				defer s.beginStop(0, 2)()
				time.Sleep(3 * time.Second)
				if longest := stop(); longest > 200*time.Millisecond {
					s.Errorf("a publish took %v, want at most 200ms", longest)
				}
			})
		})
	}
}

func TestAFullNodeGetsNoGroupBeforeTheAnnouncementOfASecondStopArrives(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.LeaveFree(1, 0.9)
		s.within(time.Minute, "the nodes with room leading", func() bool {
			return len(s.node(0).Control.Leading())+len(s.node(2).Control.Leading()) == s.partitions && len(s.node(0).Control.Leading()) > 0
		})
		led := s.node(0).Control.Leading()
		s.node(2).Control.BeginDrain()
		s.drain(0)
		if got := s.node(0).Control.Leading(); len(got) < len(led) {
			s.Errorf("%s led %v, and now leads only %v", s.name(0), led, got)
		}
	})
}

func TestAFullNodeGetsNoGroupIfASecondStopBeginsWhileTheLeaderWaitsForADelivery(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		s.LeaveFree(1, 0.9)
		s.expectBalancer(0, 2)
		topic := s.topicLedBy(0)
		s.serveWebhooks(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) })
		_, err := s.node(0).Webhooks.Create(s.Context(), protocol.WebhookSpec{URL: "http://" + webhookAt + "/", Topics: []string{topic}})
		if err != nil {
			s.Fatal(err)
		}
		s.wrong(s.publishAt(0, topic, "delivered slowly"))
		time.Sleep(100 * time.Millisecond)
		defer s.beginStop(0)()
		time.Sleep(100 * time.Millisecond)
		defer s.beginStop(2)()
		time.Sleep(2 * time.Second)
		s.wrong(s.publishAt(s.storage, topic, "afterwards"))
	})
}

// Two candidates would divide the votes while the third replica's disk is slow.
func TestAStoppingNodeDoesNotStandForANewPartition(t *testing.T) {
	for stopping := range 3 {
		t.Run(fmt.Sprint(stopping), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				staying, slow := (stopping+1)%s.storage, (stopping+2)%s.storage
				s.delayLinks(time.Millisecond)
				s.expectBalancer(stopping)
				s.delayAll(2*time.Millisecond, stopping, staying)
				s.DelaySyncs(slow, 30*time.Millisecond)
				_, err := s.node(staying).Control.Split(s.Context(), protocol.SplitRequest{Partitions: 2 * s.partitions})
				if err != nil {
					s.Fatal(err)
				}
				time.Sleep(50 * time.Millisecond)
				defer s.beginStop(stopping)()
				time.Sleep(4 * time.Second)
				for p := s.partitions; p < 2*s.partitions; p++ {
					r, ok := s.node(staying).probe().Replica(uint16(p))
					if !ok {
						s.Fatalf("partition %d does not exist", p)
					}
					if elections := r.Term() - 1; elections != 1 {
						s.Errorf("partition %d: got %d elections, want one", p, elections)
					}
				}
			})
		})
	}
}

func TestAStoppingLeaderHandsOverAlthoughEveryVoterLags(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		leader := s.catalogLeader()
		followers := []int{(leader + 1) % s.storage, (leader + 2) % s.storage}
		s.delayAll(100*time.Millisecond, followers...)
		var changes sync.WaitGroup
		defer changes.Wait()
		for n := range 30 {
			changes.Go(func() { s.wrong(s.changeCatalogAt(leader, n)) })
		}
		time.Sleep(10 * time.Millisecond)
		g := s.node(leader).probe().CatalogGroup()
		for _, i := range followers {
			if lacks := g.LastIndex() - g.Progress()[s.node(i).Dir.NodeID].Acked; lacks <= 16 {
				s.Fatalf("%s lacks only %d entries", s.name(i), lacks)
			}
		}
		s.drain(leader)
		if g.IsLeader() {
			s.Errorf("%s still leads the catalog", s.name(leader))
		}
	})
}

func TestChangesContinueWhileTheCatalogsLeaderLeavesBesideAFrozenVoter(t *testing.T) {
	for next := 1; next <= 2; next++ {
		t.Run(fmt.Sprint(next), func(t *testing.T) {
			inSim(t, func(t *testing.T, world *sim) {
				const spare = simFounders
				s := rentedSite{site: site{world, simFounders}}
				s.found()
				s.addFourthNode(t)
				leaving := s.catalogLeader()
				frozen := (leaving + next) % simFounders
				s.Freeze(frozen)
				defer s.Thaw(frozen)
				s.beginRemoval(leaving, spare)
				stop := s.keepRequesting(100*time.Millisecond, func(n int) error {
					return s.changeCatalogAt(spare, n)
				})
				defer stop()
				s.awaitRemoval(leaving)
				if longest := stop(); longest > 500*time.Millisecond {
					s.Errorf("a change took %v, want at most 500ms", longest)
				}
			})
		})
	}
}

func TestASplitEndsBesideAThrottledNodeWhichLeadsOnlyAfterItRecovers(t *testing.T) {
	onThrottledLinks(t, func(s rentedSite) {
		s.throttleUntilNamed(0)
		won, began := s.node(0).Control.StoreStats().Leaderships, time.Now()
		_, err := s.node(1).Control.Split(s.Context(), protocol.SplitRequest{Partitions: 2 * s.partitions})
		if err != nil {
			s.Fatal(err)
		}
		s.within(2*time.Minute, "the end of the split", func() bool {
			status := s.node(1).Status(s.Context())
			return len(status.Partitions) == 2*s.partitions && !status.Splitting && !status.Spreading
		})
		s.Logf("the split took %v", time.Since(began))
		if now := s.node(0).Control.StoreStats().Leaderships; now > won {
			s.Errorf("the throttled node won %d elections, want none", now-won)
		}
		s.Heal()
		s.within(2*time.Minute, "its share of the leaderships", func() bool { return len(s.node(0).Control.Leading()) == 2 })
	})
}
