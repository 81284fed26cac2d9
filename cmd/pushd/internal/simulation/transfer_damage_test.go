package simulation

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/brokertest"
)

func TestALeaderRepairsTheActiveSegmentThatAFollowerRejects(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		splitTo(s, 2) // a new replica of a child always needs a snapshot
		time.Sleep(5 * time.Second)
		s.fillTopic(s.topicOf(1), 10)
		s.snapshotAll()
		for _, i := range s.up() {
			if r, _ := s.node(i).probe().Replica(1); !r.IsLeader() {
				continue
			}
			path := filepath.Join(s.dataOf(i), "part", "p0001", brokertest.SegmentName(1))
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			b[14], b[100] = b[14]^1, b[100]^1 // in the header and in a record
			s.wrong(os.WriteFile(path, b, 0o600))
			follower := (i + 1) % simFounders
			s.node(follower).Control.PartitionDamaged(1, "a test says so")
			time.Sleep(2 * time.Second)
			s.within(30*time.Second, "the follower rebuilt", func() bool { return s.whole() && s.level() })
			return
		}
		t.Fatal("partition 1 has no leader")
	})
}
