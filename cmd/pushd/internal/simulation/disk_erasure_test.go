package simulation

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func filesWith(dir, text string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(text)) {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// One node keeps running, one is down during the deletion, and one restarts from a snapshot taken after it.
func TestADeletedTopicLeavesEveryDiskOfAnIdleCluster(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const secret = "4111-1111-1111"
		s.found()
		if err := errors.Join(s.publishAt(0, simTopic, secret), s.publishAt(0, "other", "kept")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.Stop(2)
		if err := errors.Join(s.node(0).Broker.DeleteTopic(t.Context(), simTopic), s.publishAt(0, simTopic, "recreated")); err != nil {
			t.Fatal(err)
		}
		s.Start(2)
		s.within(time.Minute, "all nodes ready", s.whole)
		for _, r := range s.node(1).probe().Replicas() {
			if err := r.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		s.Crash(1)
		s.Start(1)
		if got := filesWith(s.dir, secret); len(got) < simFounders {
			t.Fatalf("the payload is only in %q, want it on every node at first", got)
		}
		time.Sleep(2 * time.Minute)
		if got := filesWith(s.dir, secret); len(got) > 0 {
			t.Errorf("the payload is still in %q", got)
		}
		for i := range simFounders {
			s.Crash(i)
			s.Start(i)
			s.within(time.Minute, "all nodes ready", s.whole)
			if got := s.history(i); len(got) != 1 || s.node(i).probe().Store().Stats().Rebuilt > 0 {
				t.Errorf("node %d: got %q, want the event after the deletion, without a rebuild", i, got)
			}
		}
	})
}

// The duplicate is the partition's last entry, which erasing the log spares.
func TestADuplicateOfAnErasedEventLeavesEveryDisk(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const secret = "4111-1111-1111"
		s.found()
		publish := func() protocol.Published {
			stored, err := s.node(0).Broker.Publish(t.Context(), &protocol.Publish{Event: protocol.Event{Topic: simTopic, ID: "x", Data: []byte(secret)}})
			s.wrong(err)
			return stored
		}
		stored := publish()
		s.wrong(s.node(0).Broker.EraseEvents(t.Context(), simTopic, stored.Epoch, []uint64{stored.Offset}))
		for _, when := range []string{"before", "after"} {
			publish()
			time.Sleep(2 * time.Minute)
			if got := filesWith(s.dir, secret); len(got) > 0 {
				t.Errorf("a duplicate %s the pass is still in %q", when, got)
			}
		}
	})
}

func TestTheAgeOfARemovalIsReportedUntilItHasLeftTheDisk(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const secret = "4111-1111-1111"
		s.start(0)
		s.within(time.Minute, "a ready node", func() bool { return s.node(0).CheckReady() == nil })
		b := s.node(0).Broker
		s.wrong(s.publishAt(0, simTopic, secret))
		if age := b.Stats().OldestUnerased; age != 0 {
			t.Errorf("got %v before any removal, want 0", age)
		}
		s.wrong(b.DeleteTopic(t.Context(), simTopic))
		deleted := time.Now()
		for time.Sleep(time.Second); len(filesWith(s.dir, secret)) > 0; time.Sleep(time.Second) {
			if age, want := b.Stats().OldestUnerased, time.Since(deleted); (age - want).Abs() > time.Second {
				t.Fatalf("got %v while the event is on disk, want %v", age, want)
			}
		}
		s.within(10*time.Second, "an age of 0", func() bool { return b.Stats().OldestUnerased == 0 })
	})
}
