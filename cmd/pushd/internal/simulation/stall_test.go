package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
)

// keepPublishing publishes to every partition at every node twice a second. No response may take longer than the deadline.
func (s rentedSite) keepPublishing() (stop func()) {
	const deadline = 10*time.Second + 100*time.Millisecond
	ctx, cancel := context.WithCancel(s.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			for p := range uint16(s.partitions) {
				wg.Go(func() {
					began := time.Now()
					_, err := s.node(n%len(s.machines)).Broker.Publish(s.Context(), new(newEvent(s.topicOf(p), fmt.Sprint(n))))
					if took := time.Since(began); took > deadline {
						s.Errorf("a publish got %v after %v", err, took)
					}
				})
			}
			time.Sleep(500 * time.Millisecond)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

func (s rentedSite) delayAll(d time.Duration, nodes ...int) {
	for _, i := range nodes {
		s.DelaySyncs(i, d)
	}
}

func (s rentedSite) leaderships() (count uint64) {
	for _, i := range s.up() {
		count += s.node(i).Control.StoreStats().Leaderships
	}
	return count
}

// wantAllReadyFor checks every node's readiness for a while.
func (s rentedSite) wantAllReadyFor(d time.Duration) {
	s.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(250 * time.Millisecond) {
		for _, i := range s.up() {
			if err := s.node(i).CheckServing(); err != nil {
				s.Fatalf("after %v, %s is not ready: %v", time.Since(began), s.name(i), err)
			}
		}
	}
}

// wantStalled checks that exactly the given nodes' disks are among some lines of a status, and in their metrics.
func (s rentedSite) wantStalled(lines []string, nodes ...int) {
	s.Helper()
	for _, i := range s.up() {
		named := slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "the disk of node "+s.name(i)) })
		if want := slices.Contains(nodes, i); named != want || (s.node(i).ClusterStats().DiskStalled == 1) != want {
			s.Errorf("%s: got the metric %d and %q, want stalled=%t", s.name(i), s.node(i).ClusterStats().DiskStalled, lines, want)
		}
	}
}

func (s rentedSite) health(i int) *protocol.ClusterHealth {
	return s.node(i).Status(s.Context()).Health
}

func (s rentedSite) wantCalmWithin(limit time.Duration) {
	s.Helper()
	s.await(limit, func() error {
		if h := s.health(0); h.Status != protocol.ClusterHealthy || len(h.Warnings) > 0 {
			return fmt.Errorf("got %+v, want a healthy cluster", h)
		}
		return nil
	})
}

func TestEquallySlowDisksMoveNoLeaderAndLeaveEveryNodeReady(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	for _, sync := range []time.Duration{1500 * time.Millisecond, 3 * time.Second, nemesis.Forever} {
		t.Run(sync.String(), func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				defer s.keepPublishing()()
				before := s.leaderships()
				s.delayAll(sync, 0, 1, 2)
				s.wantAllReadyFor(truthWithin)
				if h := s.health(3); sync < 2*time.Second {
					s.wantStalled(h.Warnings, 0, 1, 2)
				} else {
					s.wantStalled(h.Problems, 0, 1, 2) // requests fail
				}
				if got := s.leaderships() - before; got > 0 {
					s.Errorf("got %d elections, want none", got)
				}
				s.delayAll(0, 0, 1, 2)
				s.wantCalmWithin(15 * time.Second)
			})
		})
	}
}

func TestSlowDisksReplaceALostLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for name, slow := range map[string][]int{"one": {1}, "all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				s.delayAll(time.Second, slow...)
				stop := s.keepPublishing()
				time.Sleep(reactWithin)
				stop()
				s.DelaySyncs(2, 0) // or the node would take seconds to stop
				s.Crash(2)
				s.wantAllReadyFor(truthWithin)
				for p := range uint16(s.partitions) {
					_, err := s.node(3).Broker.Publish(s.Context(), new(newEvent(s.topicOf(p), "after")))
					s.wrong(err)
				}
			})
		})
	}
}

func TestTwoHungDisksAreNamedAndLeaveTheSoundNodeReady(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for name, apart := range map[string]time.Duration{"together": 0, "in turn": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				defer s.keepPublishing()()
				s.DelaySyncs(0, nemesis.Forever)
				time.Sleep(apart)
				s.DelaySyncs(1, nemesis.Forever)
				s.wantAllReadyFor(truthWithin) // no node would serve better than another
				for i := range s.machines {
					s.wantStalled(s.health(i).Problems, 0, 1)
				}
				s.delayAll(0, 0, 1)
				s.wantCalmWithin(truthWithin)
			})
		})
	}
}

func TestTwoSlowLeadersHandOverToTheSoundNode(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		defer s.keepPublishing()()
		s.delayAll(time.Second, 0, 1)
		s.wantAllReadyFor(truthWithin)
		s.wantStalled(s.health(2).Problems, 0, 1)
		if led := len(s.node(2).Control.Leading()); led != s.partitions {
			s.Errorf("the sound node leads %d of %d partitions", led, s.partitions)
		}
	})
}

// A follower learns of a new leader only after it has stored its term and its vote.
func TestASlowFollowerStaysReadyThroughElections(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onRentedDisks(t, 1, func(s rentedSite) {
		defer s.startBacklogs([]int{0, 1}, nemesis.Outage{})()
		defer s.keepPublishing()()
		s.DelaySyncs(2, 2*time.Second) // the slowest that fails no request
		s.wantAllReadyFor(truthWithin)
		for round := range 12 {
			s.electEverywhere(2)
			s.wantAllReadyFor(20*time.Second + time.Duration(round)*170*time.Millisecond)
		}
	})
}

func TestACutOffNodeIsNotReadyAlthoughItsDiskHangs(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	onRentedDisks(t, 1, func(s rentedSite) {
		s.electEverywhere(2)
		time.Sleep(truthWithin)
		s.DelaySyncs(2, nemesis.Forever)
		defer s.DelaySyncs(2, 0)
		// The node's replica of the catalog hangs in this write, and so never forgets its leader.
		if _, err := s.adminAt(0).Admin().PutPolicy(s.Context(), protocol.Policy{Pattern: "a"}); err != nil {
			s.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := range s.machines {
			if i != 2 {
				s.Cut(2, i)
				s.Cut(i, 2)
			}
		}
		time.Sleep(time.Minute)
		if s.node(2).CheckServing() == nil {
			s.Error("got a ready node a minute after it lost its disk and its peers")
		}
	})
}

func TestAVolumeSnapshotIsNotReported(t *testing.T) {
	for name, frozen := range map[string][]int{"one": {0}, "all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			onRentedDisks(t, 1, func(s rentedSite) {
				defer s.keepPublishing()()
				for _, sync := range []time.Duration{nemesis.Forever, 0} {
					s.delayAll(sync, frozen...)
					for range 6 {
						s.wantAllReadyFor(time.Second)
						h := s.health(1)
						s.wantStalled(slices.Concat(h.Problems, h.Warnings))
					}
				}
				s.wantCalmWithin(0)
			})
		})
	}
}

func TestSubscribersOfANodeWithAHungDiskKeepReceiving(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		defer s.keepPublishing()()
		s.DelaySyncs(0, nemesis.Forever)
		time.Sleep(reactWithin + time.Second)
		if err := s.node(0).CheckServing(); err == nil || !strings.Contains(err.Error(), "disk") {
			s.Errorf("got the readiness %v, want the disk", err)
		}
		if lag := s.node(1).ClusterStats().Lag; lag > time.Minute {
			s.Errorf("got a lag of %v after seconds", lag)
		}
		api := s.adminAt(0)
		defer api.Close()
		for p := range uint16(s.partitions) {
			stored, err := s.node(1).Broker.Publish(s.Context(), new(newEvent(s.topicOf(p), "after")))
			s.wrong(err)
			page, err := api.History(s.Context(), []string{stored.Topic}, "earliest", 1000)
			if err != nil || uint64(len(page.Events)) < stored.Offset {
				s.Errorf("got %d events and %v, want %d", len(page.Events), err, stored.Offset)
			}
		}
	})
}

func TestAThrottledDiskKeepsItsNodeUnreadyThroughAPromptSync(t *testing.T) {
	onRentedDisks(t, 1, func(s rentedSite) {
		defer s.keepPublishing()()
		s.DelaySyncs(0, 3*time.Second)
		time.Sleep(2 * reactWithin)
		for range 5 {
			for _, step := range []struct{ sync, lasts time.Duration }{{50 * time.Millisecond, time.Second}, {3 * time.Second, 6 * time.Second}} {
				s.DelaySyncs(0, step.sync)
				if time.Sleep(step.lasts); s.node(0).CheckServing() == nil {
					s.Fatalf("the node is ready after %v of syncs that take %v", step.lasts, step.sync)
				}
			}
		}
	})
}

func TestAStoppingLeaderPassesOverAStalledNode(t *testing.T) {
	for stalled := range 2 {
		onRentedDisks(t, 1, func(s rentedSite) {
			s.DelaySyncs(stalled, time.Second)
			stop := s.keepPublishing()
			time.Sleep(reactWithin)
			stop()
			time.Sleep(reactWithin) // so that it has every entry
			before := s.node(stalled).Control.StoreStats().Leaderships
			s.Stop(2)
			time.Sleep(reactWithin)
			if got := s.node(stalled).Control.StoreStats().Leaderships - before; got > 0 {
				s.Errorf("%s was handed %d groups", s.name(stalled), got)
			}
		})
	}
}
