package simulation

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// limitMemory gives some machines a ceiling, from their next start.
func (s *sim) limitMemory(ceilings map[int]string) {
	s.adjust = func(c *Config) { c.MemoryCeiling = ceilings[int(c.NodeName[1]-'1')] }
}

// publishNumbered publishes a batch at a node, and returns the first error.
func (s *sim) publishNumbered(at, first, count int, event func(n int) protocol.Event) error {
	list := make([]protocol.Publish, count)
	for i := range list {
		list[i].Event = event(first + i)
	}
	for _, r := range s.node(at).Broker.PublishBatch(s.Context(), list) {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

func floodEvent(n int) protocol.Event {
	return protocol.Event{Topic: fmt.Sprintf("users.ann.%0200d", n), Data: []byte("x")}
}

// flood creates so many topics, unless it gets an error first.
func (s *sim) flood(topics int) (err error) {
	for first := 0; first < topics && err == nil; first += 500 {
		err = s.publishNumbered(0, first, 500, floodEvent)
		time.Sleep(300 * time.Millisecond)
	}
	return err
}

func (s *sim) wantRefusal(err error, code protocol.Code, text string) {
	s.Helper()
	if protocol.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), text) {
		s.Fatalf("got %v, want %s with %q", err, code, text)
	}
}

// fill publishes until some node's ceiling of 4 MiB refuses new topics.
func (s *sim) fill() {
	s.Helper()
	s.wantRefusal(s.flood(30_000), protocol.MemoryFull, "--memory-ceiling")
	time.Sleep(3 * time.Minute) // the topics are packed, which must not end the refusal
}

func TestAFullFollowerStopsNewTopicsAndNothingElse(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.limitMemory(map[int]string{2: "4MiB"})
		s.found()
		mustSucceed(t, s.publishAt(0, "old", "1"))
		s.fill()
		for p := range uint16(s.partitions) {
			s.wantRefusal(s.publishAt(1, s.topicOf(p), "1"), protocol.MemoryFull, "no memory for new topics")
		}
		mustSucceed(t, s.publishAt(1, "old", "2"))
		status, body := s.requestAt(1, http.MethodPost, "/v1/topics/old/events?delay=1h", "1")
		if status != http.StatusServiceUnavailable || !strings.Contains(string(body), "memory_full") {
			t.Errorf("scheduling: got %d %s", status, body)
		}
		if !s.statusSays(0, "node n3-0 is out of memory") || !s.statusSays(0, "under users.ann.**") || s.statusSays(0, "window") {
			t.Errorf("got the status %+v", s.node(0).Status(s.Context()).Health)
		}

		s.Crash(2)
		time.Sleep(time.Minute)
		s.wantRefusal(s.publishAt(1, "while-it-is-down", "1"), protocol.MemoryFull, "node n3-0")
		if !s.statusSays(0, "node n3-0 is out of memory") {
			t.Errorf("while it is down: got the status %+v", s.node(0).Status(s.Context()).Health)
		}
		s.Start(2)

		s.putPolicy(protocol.Policy{Pattern: "users.**", MaxAge: "1s"})
		s.await(time.Minute, func() error { return s.publishAt(1, "new", "1") })
		s.within(2*time.Minute, "a healthy cluster", func() bool { return s.node(0).Status(s.Context()).Health.Status == protocol.ClusterHealthy })
	})
}

func TestDeletingTopicsEndsTheRefusalWithinSeconds(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.limitMemory(map[int]string{0: "4MiB", 1: "4MiB", 2: "4MiB"})
		s.found()
		s.fill()
		for n := range 2000 {
			mustSucceed(t, s.node(0).Broker.DeleteTopic(s.Context(), floodEvent(n).Topic))
		}
		s.await(20*time.Second, func() error { return s.publishAt(1, "new", "1") })
	})
}

func TestDataAboveTheCeilingOpensAndOneSettingLiftsIt(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		mustSucceed(t, s.flood(45_000))
		log := &nodeLog{}
		s.adjust = func(c *Config) { c.MemoryCeiling, c.Log = "4MiB", slog.New(slog.NewTextHandler(log, nil)) }
		s.restartAll(s.Stop)
		mustSucceed(t, s.publishAt(0, floodEvent(7).Topic, "1"))
		s.wantRefusal(s.publishAt(0, "new", "1"), protocol.MemoryFull, "")
		if !strings.Contains(log.String(), "too little memory for its replicas") {
			t.Errorf("the starts have logged:\n%s", log)
		}
		s.limitMemory(map[int]string{0: "off", 1: "off", 2: "1GiB"})
		s.restartAll(s.Stop)
		s.await(10*time.Second, func() error { return s.publishAt(0, "new", "1") })
	})
}

func TestTheWindowShrinksOnlyForLackOfMemoryAndNeverSilently(t *testing.T) {
	for setting, short := range map[string]bool{"7MiB": true, "1GiB": false} {
		t.Run(setting, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.limitMemory(map[int]string{1: setting})
				s.found()
				event := func(n int) protocol.Event { return protocol.Event{Topic: "busy", ID: fmt.Sprint(n)} }
				const perSecond, seconds = 1000, 220
				for second := range seconds {
					s.await(2*time.Minute, func() error { return s.publishNumbered(0, second*perSecond, perSecond, event) })
					time.Sleep(time.Second)
				}
				s.within(time.Minute, "everything at all replicas", s.level)
				_, shortened := s.node(2).Broker.Memory().Window()
				if shortened != short || s.statusSays(0, "deduplication window is only") != short {
					t.Errorf("got shortened = %v and the status %+v", shortened, s.node(0).Status(s.Context()).Health)
				}
				s.restartAll(s.Crash)
				r, err := s.node(0).Broker.Publish(s.Context(), &protocol.Publish{Event: event((seconds - 50) * perSecond)})
				if err != nil || !r.Duplicate {
					t.Errorf("an id of the last minute: got %+v, %v, want a duplicate", r, err)
				}
			})
		})
	}
}

func TestNoReplicaGoesWhereItWouldNotFit(t *testing.T) {
	for setting, fits := range map[string]bool{"1MiB": false, "4MiB": true} {
		t.Run(setting, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.limitMemory(map[int]string{0: "4MiB", 1: "4MiB", 2: "4MiB", 3: setting})
				s.found()
				s.fill()
				s.addFourthNode(t)
				if !fits {
					_, err := s.node(0).Change(s.Context(), protocol.ClusterChange{Kind: protocol.MoveReplica, From: s.name(0), To: s.name(3)})
					s.wantRefusal(err, protocol.MemoryFull, "node n4-0 would hold")
					_, err = s.node(0).Control.Split(s.Context(), protocol.SplitRequest{Partitions: 4 * s.partitions})
					s.wantRefusal(err, protocol.MemoryFull, "not enough memory to split")
				}
				s.Crash(2)
				time.Sleep(15 * time.Minute)
				replicas := len(maps.Collect(s.node(3).probe().Replicas()))
				if fits && replicas != s.partitions || !fits && replicas > 0 || s.statusSays(0, "gets no new replica for lack of memory") == fits {
					t.Errorf("got %d replicas on the new node, and the status %+v", replicas, s.node(0).Status(s.Context()).Health)
				}
			})
		})
	}
}

func TestReadersFollowTheSmallestFollowerWithoutPublishes(t *testing.T) {
	inSim(t, func(_ *testing.T, s *sim) {
		isLimited := func() bool {
			return min(s.node(0).Broker.Memory().ReaderMemory(), s.node(1).Broker.Memory().ReaderMemory()) < math.MaxInt64
		}
		s.limitMemory(map[int]string{2: "4MiB"})
		s.found()
		s.within(time.Minute, "the small follower's limit", isLimited)
		s.limitMemory(nil)
		s.Crash(2)
		s.Start(2)
		s.within(time.Minute, "no limit", func() bool { return !isLimited() })
	})
}

func TestALargeEventWithoutAQuorumIsNotToldOfLoad(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.limitMemory(map[int]string{0: "64MiB"})
		s.found()
		mustSucceed(t, s.publishAt(0, "a", "1"))
		s.Crash(1)
		s.Crash(2)
		time.Sleep(time.Minute)
		large := func(int) protocol.Event { return protocol.Event{Topic: "a", Data: make([]byte, 40<<10)} }
		for range 5 {
			s.wantRefusal(s.publishNumbered(0, 0, 1, large), protocol.NoLeader, "nothing was stored")
		}
	})
}
