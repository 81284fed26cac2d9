package simulation

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestRestartsOfAnAgedClusterChangeNothing(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.age()
		for _, stop := range []func(int){s.Stop, s.Crash} {
			s.restartAll(stop)
			s.wantRetained()
		}
	})
}

// The node restarts at a catalog snapshot that has short policies, and cannot learn that they are gone.
func TestAPartitionRunsAndKeepsItsEventsWithoutTheCatalogsQuorum(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(c *Config) { c.Replicas = 1 }
		for i := range simFounders {
			s.start(i)
		}
		time.Sleep(20 * time.Second)
		s.age()
		for i := range simFounders {
			s.Crash(i)
		}
		s.Start(0)
		s.within(time.Minute, "the node ready", func() bool { return s.node(0).CheckReady() == nil })
		s.fillTopic("aged.freed", 10)
		time.Sleep(10 * time.Second)
		s.wantRetained()
		if list, err := s.node(0).Policies.List(t.Context()); protocol.CodeOf(err) != protocol.NoLeader {
			t.Errorf("got %d policies and %v, want no_leader instead of an outdated list", len(list), err)
		}
	})
}

func TestALeaderWithAStaleCatalogRemovesNoReplica(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		n := s.node(s.leader())
		r, _ := n.probe().Replica(0)
		n.probe().ConvergeUnconfirmed(t.Context(), r.Group, n.Dir.NodeID)
		if got := len(r.Replicas()); got != simFounders {
			t.Errorf("got %d replicas, want %d", got, simFounders)
		}
	})
}

func TestALeaderThatMissesTheWebhookKeysEntryKeepsTheKey(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		n := s.node(0)
		s.within(time.Minute, "the key shared", func() bool { return n.WebhookKey() != nil })
		n.ProposeWebhookKey(t.Context())
		if n.WebhookKey() == nil {
			t.Error("the cluster's key was replaced")
		}
	})
}

func TestNodesStopAtAnUnknownCatalogCommand(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		entry := []byte(`{"split":{}}`)
		if _, err := s.node(1).probe().Commit(t.Context(), entry); protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("got %v, want the leader to refuse it", err)
		}
		for _, i := range s.up() {
			_, _ = s.node(i).probe().CatalogGroup().Propose(t.Context(), entry) // as a newer leader would
		}
		for _, i := range s.up() {
			s.within(time.Minute, "the node stopped", func() bool { return len(s.node(i).Fatal) > 0 })
			if err := <-s.node(i).Fatal; !errors.Is(err, catalog.ErrNewer) {
				t.Errorf("got %v, want ErrNewer", err)
			}
		}
	})
}

func TestAJoiningNodeWarnsOfAnotherPartitionCount(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		log, err := os.Create(filepath.Join(s.dir, "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		s.adjust = func(c *Config) {
			c.Log, c.Partitions = slog.New(slog.NewTextHandler(log, nil)), map[string]int{s.name(0): 1, s.name(1): 6}[c.NodeName]
		}
		s.found()
		time.Sleep(time.Second)
		text, err := os.ReadFile(log.Name())
		if err != nil || strings.Count(string(text), "--partitions") != 1 || !strings.Contains(string(text), "partitions=6 cluster_partitions=1") {
			t.Errorf("got %s (%v), want one warning with both counts", text, err)
		}
	})
}
