package simulation

import (
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// TestNodesThatAreStartedAlikeFoundOneClusterOnce is the life of a StatefulSet: the
// first node comes back without its disk while it reaches none of the others.
func TestNodesThatAreStartedAlikeFoundOneClusterOnce(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.alike = true
		s.start(1)
		time.Sleep(time.Minute)
		if id := s.node(1).Gossip.ClusterID(); id != "" {
			t.Fatalf("one of %d nodes founded cluster %s alone", simFounders, id)
		}
		s.start(0)
		s.start(2)
		s.within(time.Minute, "one cluster of all", s.whole)
		founded := s.node(0).Gossip.ClusterID()

		s.Crash(0)
		if err := os.RemoveAll(s.dataOf(0)); err != nil {
			t.Fatal(err)
		}
		s.net.Cut([]string{host(0)}, s.others(0))
		s.start(0)
		time.Sleep(time.Minute)
		if id := s.node(0).Gossip.ClusterID(); id != "" {
			t.Errorf("without its disk the first node founded cluster %s, want it to wait for %s", id, founded)
		}
		s.net.Heal()
		s.within(time.Minute, "the first node back in its cluster", s.whole)
	})
}

func TestNodesThatWaitForTheFounderSaySoOnce(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.alike = true
		s.start(1)
		s.start(2)
		time.Sleep(time.Minute)
		for _, i := range []int{1, 2} {
			log := httptest.NewRecorder()
			s.node(i).RecentLog.ServeHTTP(log, nil)
			if got := log.Body.String(); strings.Count(got, "founder="+host(0)+":7342") != 1 {
				t.Errorf("%s: got log\n%s\nwant one line that names the founder", s.name(i), got)
			}
		}
		s.start(0)
		s.within(time.Minute, "one cluster of all", s.whole)
	})
}

// TestANodeThatIsTheWholeClusterMissesNobody has it name nodes that are not there, as the survivor of a recovery does.
func TestANodeThatIsTheWholeClusterMissesNobody(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.start(0)
		s.within(time.Minute, "the cluster founded", func() bool { return s.node(0).CheckReady() == nil })
		s.Crash(0)
		s.machines[0].wiped = true // so it gets --join, but it has its data
		s.start(0)
		time.Sleep(time.Minute)
		log := httptest.NewRecorder()
		s.node(0).RecentLog.ServeHTTP(log, nil)
		if got := log.Body.String(); strings.Contains(got, "has responded yet") {
			t.Errorf("got log\n%s\nwant no complaint", got)
		}
	})
}

// startAdjusted starts the node of a machine with changed settings.
func startAdjusted(s *sim, i int, adjust func(*Config)) *simNode {
	s.Helper()
	s.machines[i].disk = memdisk.NewVolatile(newChance(1, 1))
	cfg := s.config(i, host(i), s.dataOf(i), s.machines[i].disk)
	adjust(&cfg)
	n, err := startNode(s.Context(), cfg)
	if err != nil {
		s.Fatal(err)
	}
	s.set(i, n)
	return n
}

// loseTwoDisks forms a cluster from a join list, stops it, and restarts its first two nodes empty. It returns the cluster's id.
func loseTwoDisks(s *sim) string {
	s.Helper()
	s.alike = true
	s.found()
	id := s.node(0).Gossip.ClusterID()
	for i := range simFounders {
		s.Crash(i)
	}
	for i := range 2 {
		if err := os.RemoveAll(s.dataOf(i)); err != nil {
			s.Fatal(err)
		}
		s.start(i)
	}
	return id
}

func TestTwoEmptyDisksWaitForTheNodeWithData(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		id := loseTwoDisks(s)
		time.Sleep(time.Minute)
		for i := range 2 {
			if err := s.node(i).CheckReady(); err == nil || !strings.Contains(err.Error(), host(2)+":7342") || !strings.Contains(err.Error(), "--bootstrap") {
				t.Errorf("%s: got %v, want it to name the missing node and --bootstrap", s.name(i), err)
			}
		}
		s.start(2)
		s.within(time.Minute, "both join the existing cluster", func() bool { return s.node(0).Gossip.ClusterID() == id && s.node(1).Gossip.ClusterID() == id })
	})
}

func TestStatusNamesAListedNodeOfAnotherCluster(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		id := loseTwoDisks(s)
		s.Crash(1)
		startAdjusted(s, 1, func(c *Config) { c.Bootstrap = true })
		unlisted := startAdjusted(s, 3, func(c *Config) { c.Join = c.Join[:1] })
		s.within(time.Minute, "a new cluster", func() bool { return unlisted.CheckReady() == nil && s.node(0).CheckReady() == nil })
		s.start(2)
		time.Sleep(30 * time.Second)
		want := "node " + s.name(2) + " at " + host(2) + ":7342 belongs to another cluster (" + id + ")"
		for _, i := range []int{0, 1, 3} {
			if got := s.node(i).Status(t.Context()).Problems; len(got) != 1 || !strings.HasPrefix(got[0], want) {
				t.Errorf("%s: got %q, want %q", s.name(i), got, want)
			}
		}
		s.Crash(2)
		s.within(time.Minute, "no problem once it has stopped", func() bool { return len(unlisted.Status(t.Context()).Problems) == 0 })
	})
}

func TestAnEmptyNodeAtAReusedAddressDoesNotBecomeAMember(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.Crash(2)
		s.vacate(2)
		stranger := startAdjusted(s, 2, func(c *Config) { c.Join = []string{host(3) + ":7342"} })
		time.Sleep(time.Minute)
		if _, listed := s.node(0).Catalog.Current().Nodes[stranger.Dir.NodeID]; listed || stranger.Gossip.ClusterID() != "" {
			t.Errorf("got the catalog %v and the cluster id %q, want the node in no cluster", s.node(0).Catalog.Current().Nodes, stranger.Gossip.ClusterID())
		}
	})
}
