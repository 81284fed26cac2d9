package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/cmd/pushd/recovery"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func splitTo(s *sim, partitions int) {
	s.Helper()
	if _, err := s.node(0).Control.Split(s.Context(), protocol.SplitRequest{Partitions: partitions}); err != nil {
		s.Fatal(err)
	}
	s.within(2*time.Minute, "the split finished", func() bool { return !s.node(0).Status(s.Context()).Splitting && s.node(0).CheckReady() == nil })
}

func fillSplitTopics(s *sim, events int) {
	s.Helper()
	for i := range splitTopics {
		s.fillTopic(splitTopic(i), events)
	}
}

func wantLastOffsets(s *sim, want uint64) {
	s.Helper()
	list, err := s.node(s.up()[0]).Broker.Topics(s.Context(), "split.", "", 100)
	if err != nil || len(list.Topics) != splitTopics {
		s.Fatalf("got %+v and %v, want %d topics", list, err, splitTopics)
	}
	have := s.readAll(s.up()[0])
	for _, info := range list.Topics {
		if got := len(have[info.Topic]); info.LastOffset != want || got != int(want) {
			s.Errorf("%s: got %d events up to offset %d, want %d", info.Topic, got, info.LastOffset, want)
		}
	}
}

func TestASplitPausesClientsOnlyBriefly(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = true
		s.found()
		s.start(simFounders)
		s.within(time.Minute, "the edge node", s.whole)
		for i := range s.machines {
			s.net.Degrade(host(i), 0, time.Millisecond)
			s.working.Go(func() { echoThroughSplit(s, i) })
		}
		time.Sleep(2 * time.Second)
		splitTo(s, 8)
		time.Sleep(time.Second)
	})
}

// echoThroughSplit publishes on a node and waits for each event on one open subscription.
func echoThroughSplit(s *sim, node int) {
	sub, err := s.node(node).subscribe(wire.Start{Kind: wire.StartEarliest}, []string{fmt.Sprintf("n%d.*", node)})
	if s.wrong(err); err != nil {
		return
	}
	defer sub.Close()
	for i := 0; s.tick(10*time.Millisecond) && !s.Failed(); i++ {
		ctx, cancel := context.WithTimeout(s.Context(), 500*time.Millisecond)
		_, failed := s.node(node).Broker.Publish(ctx, new(newEvent(fmt.Sprintf("n%d.%d", node, i%splitTopics), fmt.Sprint(i))))
		got, err := sub.Next(ctx, 10)
		if cancel(); failed != nil || err != nil || len(got.Items) != 1 || got.Items[0].Event.ID != fmt.Sprint(i) {
			s.Errorf("node %d: got %+v and %v, want event %d", node, got.Items, errors.Join(failed, err), i)
		}
	}
}

func TestPendingWebhookRetriesFollowTheirTopics(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		var mu sync.Mutex
		requests := map[string]int{}
		s.serveWebhooks(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			key := r.URL.Path + " " + r.Header.Get("Pushd-Topic") + " " + r.Header.Get("Pushd-Offset")
			if r.Header.Get("Pushd-Offset") == "2" && len(s.node(0).Catalog.Current().Partitions) < 4 {
				w.WriteHeader(http.StatusInternalServerError)
			} else {
				requests[key]++
			}
		})
		for _, ordering := range []string{"ordered", "parallel"} {
			_, err := s.node(0).Webhooks.Create(t.Context(), protocol.WebhookSpec{URL: "http://" + webhookAt + "/" + ordering, Topics: []string{splitPattern}, Ordering: ordering})
			s.wrong(err)
		}
		fillSplitTopics(s, 3)
		splitTo(s, 4)
		fillSplitTopics(s, 1)
		s.within(2*time.Minute, "all deliveries", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(requests) >= 2*4*splitTopics
		})
		time.Sleep(3 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		for key, n := range requests {
			if n != 1 {
				t.Errorf("%s was delivered %d times, want once", key, n)
			}
		}
		for _, i := range s.up() {
			if gaps := s.node(i).Webhooks.Stats().Gaps; gaps != 0 || len(requests) != 2*4*splitTopics {
				t.Errorf("got %d deliveries and %d gaps, want %d and none", len(requests), gaps, 2*4*splitTopics)
			}
		}
	})
}

func TestASingleNodeSplitsAndReclaimsTheSharedSegments(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.start(0)
		s.wrong(s.node(0).WaitReady(t.Context()))
		fillSplitTopics(s, 500)
		s.snapshotAll()
		before := segmentBytes(s)
		splitTo(s, 16)
		s.Crash(0)
		s.start(0)
		s.wrong(s.node(0).WaitReady(t.Context()))
		s.within(time.Minute, "each event in one file", func() bool { return segmentBytes(s) < before+before/100 })
		fillSplitTopics(s, 1)
		wantLastOffsets(s, 501)
	})
}

func segmentBytes(s *sim) (n int64) {
	files, _ := filepath.Glob(filepath.Join(s.dataOf(0), "part/*/*.seg")) // the pattern is valid
	for _, path := range files {
		if info, err := os.Stat(path); err == nil {
			n += info.Size()
		}
	}
	return n
}

func TestANewCursorWaitsOnANodeWithAStaleTable(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = true
		s.found()
		s.start(simFounders)
		s.within(time.Minute, "the edge node", s.whole)
		s.Freeze(simFounders)
		splitTo(s, 2)
		topic := s.topicOf(1)
		first, err := s.node(0).Broker.Publish(t.Context(), new(newEvent(topic, "1")))
		s.wrong(errors.Join(err, s.publishAt(0, topic, "2")))
		sub, err := s.node(simFounders).subscribe(wire.Start{Kind: wire.StartCursor, Cursor: first.Cursor}, []string{topic})
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		if got, err := sub.Poll(t.Context(), 10); err != nil || got.UpToDate || got.Cursor != first.Cursor || sub.Done() {
			t.Errorf("got %+v and %v, want the same cursor, not up to date", got, err)
		}
		s.Thaw(simFounders)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if got, err := sub.Next(ctx, 10); err != nil || len(got.Items) != 1 || got.Items[0].Event.ID != "2" {
			t.Errorf("got %+v and %v, want event 2", got, err)
		}
	})
}

// seedFirstChild leaves partition 0 frozen, with its child seeded on the given nodes.
func seedFirstChild(s *sim, voters []string) (broker.Splitter, catalog.Split) {
	n := s.node(s.leader())
	parent, _ := n.Broker.Splitter(0)
	// The splitter would cancel the attempt. It runs after news from gossip or the catalog, and then rests for half a second.
	time.Sleep(5 * time.Second)
	s.putPolicy(protocol.Policy{Pattern: fmt.Sprint("unused.", time.Now().Unix()), MaxEvents: 1})
	time.Sleep(100 * time.Millisecond)
	split, err := parent.Freeze(s.Context(), n.Catalog.Current().Routing())
	s.wrong(errors.Join(err, n.probe().Seed(s.Context(), voters, split)))
	return parent, split
}

func TestASeedOfACanceledAttemptIsNeverOpened(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		fillSplitTopics(s, 1)
		voters := s.node(0).Catalog.Current().Partitions[0]
		_, canceled := seedFirstChild(s, voters)
		fillSplitTopics(s, 1)
		parent, split := seedFirstChild(s, voters[:2])
		s.wrong(parent.Commit(t.Context(), split))
		fillSplitTopics(s, 1)
		s.within(time.Minute, "three replicas of the child", func() bool { return s.whole() && s.level() })
		for _, i := range s.up() {
			if s.node(i).probe().Store().Seeds().Attempt(datadir.GroupOf(1)) == canceled.Attempt {
				t.Errorf("%s runs the canceled seed", s.name(i))
			}
		}
		wantLastOffsets(s, 3)
	})
}

func TestRecoveryAtEachStageOfASplit(t *testing.T) {
	for stage, partitions := range map[string]int{"frozen": 1, "committed": 2, "finished": 4} {
		t.Run(stage, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.found()
				fillSplitTopics(s, 2)
				survivor := s.leader()
				if stage == "finished" {
					splitTo(s, partitions)
				} else if parent, split := seedFirstChild(s, s.node(0).Catalog.Current().Partitions[0]); stage == "committed" {
					s.wrong(parent.Commit(t.Context(), split))
				}
				for _, i := range s.up() {
					s.Crash(i)
				}
				plan, err := recovery.Recover(recovery.Options{DataDir: s.dataOf(survivor), Yes: true})
				if err != nil || len(plan.Partitions) != partitions {
					t.Fatalf("got %+v and %v, want %d partitions", plan, err, partitions)
				}
				s.start(survivor)
				s.wrong(s.node(survivor).WaitReady(t.Context()))
				fillSplitTopics(s, 1)
				wantLastOffsets(s, 3)
			})
		})
	}
}
