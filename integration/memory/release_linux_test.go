//go:build release

package memory

import (
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// runUntilStored fails if any event gets memory_full before so many are stored.
func (s *site) runUntilStored(events int64, loads ...load) {
	s.Helper()
	s.runUntil(fmt.Sprint(events, " events"), func() bool { return s.stored.Load() >= events || s.refused.Load() > 0 }, loads...)
	if s.refused.Load() > 0 {
		s.Fatalf("got memory_full after %d events, want %d stored", s.stored.Load(), events)
	}
}

func TestASmallNodeTakes750000TopicsAndABurst(t *testing.T) {
	s := startSite(t, 3, 256)
	s.createExistingTopics()
	s.runUntilStored(750_000, uuidTopics)
	s.runFor(5*time.Second, largeEvents)
	s.runUntilStored(s.stored.Load()+10_000, uuidTopics)
	s.nodes[0].restart(syscall.SIGKILL)
	s.wantAlive()
}

func TestAFollowerWithLessMemoryIsNotKilled(t *testing.T) {
	s := startSite(t, 1, 768, 768, 224)
	s.runUntilRefused(longTopics)
	s.wantProblem("node n3 is out of memory")
	s.runFor(10*time.Second, longTopics)
}

func TestTheRemediesKillNoNode(t *testing.T) {
	s := startSite(t, 3, 256)
	s.runUntilRefused(longTopics)
	for i := range int64(12) {
		s.processes[0].Remove("/v1/topics/" + longTopic(1+i))
	}
	s.processes[0].WaitUpTo(5*time.Minute, "the erasure", func() error {
		s.wantAlive()
		if len(s.processes[0].Files("part/*/*-*.seg")) < s.partitions {
			return fmt.Errorf("got the segments %q, want a rewritten one in each partition", s.processes[0].Files("part/*/*.seg"))
		}
		return nil
	})
	s.wantRecovery()
}

func TestFailingWebhooksKillNoNode(t *testing.T) {
	s := startSite(t, 3, 256)
	s.runUntilStored(10_000, failingWebhooks(190, 24))
	s.runFor(40 * time.Second)
}

func TestScheduledEventsAreRefusedInTimeAndCanBeCanceled(t *testing.T) {
	s := startSite(t, 6, 256)
	s.processes[0].Change(http.MethodPost, "/v1/topics/mine/events?delay=1h&schedule_key=k", "x")
	s.runUntilRefused(scheduledEvents)
	s.runFor(5*time.Second, scheduledEvents)
	s.nodes[0].restart(syscall.SIGKILL)
	s.processes[0].Remove("/v1/topics/mine/scheduled?schedule_key=k")
	s.wantRecovery()
}

func TestIDsKillNoNodeNorItsNextStart(t *testing.T) {
	s := startSite(t, 12, 256)
	s.createExistingTopics()
	s.runUntilStored(4_500_000, eventIDs)
	s.nodes[0].restart(syscall.SIGKILL)
	s.runUntilStored(s.stored.Load()+100_000, eventIDs)
}

// allowSlowStarts is for tests that restart a node under a saturating load.
func allowSlowStarts(t *testing.T) {
	usual := harness.ReadyWithin
	harness.ReadyWithin = harness.SlowWithin
	t.Cleanup(func() { harness.ReadyWithin = usual })
}

func TestAFullNodeSurvivesLargeEventsAndColdReadsWhileAPeerRestarts(t *testing.T) {
	allowSlowStarts(t)
	for _, large := range []load{largeEvents, compressedEvents} {
		t.Run(large.name, func(t *testing.T) {
			s := startSite(t, 6, 256, 256, 256)
			s.createExistingTopics()
			s.runUntilRefused(longTopics)
			s.runFor(2*mixTime, eventIDs) // each replica keeps 100,000 above the ceiling
			stop := s.start(uuidTopics, coldReads, large, failingWebhooks(20, 1))
			for _, n := range s.nodes {
				s.runFor(mixTime)
				n.restart(syscall.SIGKILL)
			}
			stop()
			s.wantAlive()
		})
	}
}

func TestIDsAndProducersOfManyPartitionsKillNoFullNode(t *testing.T) {
	allowSlowStarts(t)
	s := startSite(t, 12, 256, 256, 256)
	s.createExistingTopics()
	s.runUntilRefused(longTopics)
	filled := s.stored.Load()
	s.runUntil("the ids", func() bool { return s.stored.Load() >= filled+2_000_000 }, eventIDs, producers)
	stop := s.start(eventIDs, producers, longTopics, scheduledEvents, coldReads)
	for _, n := range s.nodes {
		s.runFor(mixTime)
		n.restart(syscall.SIGKILL)
	}
	stop()
	s.wantAlive()
}

func TestLargeEventsInManyPartitionsKillNoEmptyNode(t *testing.T) {
	s := startSite(t, 16, 256, 256, 256)
	s.createExistingTopics()
	s.runFor(3*mixTime, spreadEvents)
}

func TestASmallFollowerOfManyPartitionsCatchesUpWithLargeLeaders(t *testing.T) {
	allowSlowStarts(t)
	s := startSite(t, 16, 4096, 4096, 256)
	s.createExistingTopics()
	stop := s.start(spreadEvents)
	small := s.nodes[2]
	for range 3 {
		s.runFor(mixTime)
		small.Freeze()
		s.runFor(mixTime)
		small.Send(syscall.SIGCONT)
	}
	small.restart(syscall.SIGKILL)
	stop()
	s.wantAlive()
}

func TestASmallNodeCanSucceedALargeLeaderOfFailingWebhooks(t *testing.T) {
	s := startSite(t, 1, 4096, 4096, 256)
	s.createExistingTopics()
	transfer := func(to *limitedNode) {
		s.processes[0].Wait("the leader "+to.Name, func() error {
			s.wantAlive()
			status, err := s.processes[0].Status()
			if err != nil || status.Partitions[0].Leader == to.Name {
				return err
			}
			return errors.New(s.call(s.Context(), http.MethodPost, "/v1/cluster/partitions/0/transfer", fmt.Sprintf(`{"to":%q}`, to.Name)))
		})
	}
	transfer(s.nodes[0])
	s.runFor(25*time.Second, failingWebhooks(400, 24))
	transfer(s.nodes[2])
	s.runFor(10 * time.Second)
}
