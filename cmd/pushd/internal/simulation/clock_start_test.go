package simulation

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// wantTime checks that nodes know the cluster's time, and how far it is ahead of the simulation's.
func (s *sim) wantTime(ahead time.Duration, nodes ...int) {
	s.Helper()
	for _, i := range nodes {
		now, err := s.node(i).Control.Now()
		if got := time.Until(now); err != nil || (got-ahead).Abs() > 100*time.Millisecond {
			s.Errorf("%s: got a time that is %v ahead and %v, want %v", s.name(i), got, err, ahead)
		}
	}
}

func (s *sim) crashAll() {
	for _, i := range s.up() {
		s.Crash(i)
	}
}

func TestTwoClocksThatDisagreeWaitAndThenTakeTheLaterOne(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.found()
		s.crashAll()
		s.setClocks(-time.Hour)
		s.Start(0)
		s.Start(1)
		time.Sleep(clock.AgreementWait - 2*time.Second)
		const difference = "the clock of n1-0 is 1h0m0s behind that of n2-0"
		wantText(t, "/readyz", c.notReady(1), "503", difference)
		wantText(t, "the log", c.must(1, http.MethodGet, "/debug/log", ""), "too few clocks agree", difference)
		status := c.status(1)
		wantText(t, "the problems", fmt.Sprint(status.Problems), difference)
		if leader := status.Partitions[0].Leader; leader != "" {
			t.Errorf("%s leads without knowing the time", leader)
		}
		for _, request := range [][3]string{{"GET", "/v1/topics/a/events?after=latest"}, {"POST", "/v1/revocations", `{"sub":"ann"}`}, {"POST", "/v1/tickets"}} {
			_, err := c.send(0, witness.AdminKey, request[0], request[1], request[2])
			wantText(t, request[1], fmt.Sprint(err), "503", "does not know the cluster's time")
		}
		s.within(5*time.Second, "both nodes ready", func() bool { return c.notReady(0)+c.notReady(1) == "" })
		s.wantTime(0, 0, 1)
		wantText(t, "the problems", fmt.Sprint(c.status(0).Problems), "the clock of node n1-0 is 1h0m0s behind the cluster's time")
	})
}

func TestANodeThatWasAloneForLongDoesNotImposeItsClock(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.found()
		s.crashAll()
		s.setClocks(48 * time.Hour)
		s.Start(0)
		time.Sleep(clock.AgreementWait + time.Second)
		wantText(t, "the problems", fmt.Sprint(c.status(0).Problems), "node n1-0 uses an unconfirmed time")
		s.Start(1)
		time.Sleep(10 * time.Second)
		s.Start(2)
		s.within(5*time.Second, "the cluster whole again", s.whole)
		s.wantTime(0, s.up()...)
	})
}

// With one replica, a partition needs no majority of the nodes.
func TestAMinorityServesItsOwnPartitionsAfterTheWait(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		keys := s.adjust
		s.adjust = func(c *Config) { keys(c); c.Replicas = 1 }
		for i := range simFounders {
			s.start(i)
		}
		time.Sleep(5 * time.Second)
		s.crashAll()
		s.Start(0)
		time.Sleep(clock.AgreementWait + 3*time.Second)
		page, err := c.poll(0, subKey, "a", "latest")
		s.wrong(errors.Join(err, c.publish(0, "a", "new")))
		if page, err = c.poll(0, subKey, "a", page.Cursor); len(page.Events) != 1 {
			t.Errorf("got %+v and %v, want the event", page, err)
		}
	})
}

// Two of four storage nodes are no majority of the clocks, but a quorum of every group.
func TestAnEdgeNodeServesAfterTheWaitIfTheCatalogHasALeader(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		const spare, edge = simFounders, simFounders + 1
		s.machines = make([]simMachine, simFounders+2)
		c := s.clockClient()
		s.found()
		s.start(spare)
		s.within(time.Minute, "a spare node", s.whole)
		s.edges = true
		s.start(edge)
		s.within(time.Minute, "an edge node", s.whole)
		s.crashAll()
		s.setClocks(-time.Hour)
		for _, i := range []int{0, 1, edge} {
			s.Start(i)
		}
		time.Sleep(clock.AgreementWait + 5*time.Second)
		page, err := c.poll(edge, subKey, "a", "latest")
		s.wrong(errors.Join(err, c.publish(edge, "a", "new")))
		time.Sleep(time.Second)
		if page, err = c.poll(edge, subKey, "a", page.Cursor); len(page.Events) != 1 {
			t.Errorf("got %+v and %v, want the event", page, err)
		}
	})
}

func TestAStartingNodeTakesTheTimeOfARunningOne(t *testing.T) {
	for _, edge := range []bool{false, true} {
		inSim(t, func(t *testing.T, s *sim) {
			s.edges = edge
			s.found()
			s.setClocks(0, 0, -time.Hour, 48*time.Hour)
			s.Crash(1)
			s.Crash(2)
			for _, i := range []int{2, simFounders} { // a restart and a new node; no two clocks agree
				s.start(i)
				s.within(3*time.Second, "the node ready", func() bool { return s.node(i).CheckReady() == nil })
				s.wantTime(0, i)
			}
		})
	}
}

// The cluster's time differs from time.Now here, as it does on a machine with a wrong clock.
func TestDatesComeFromTheClustersTime(t *testing.T) {
	for _, ahead := range []time.Duration{time.Hour, -time.Hour} {
		inSim(t, func(t *testing.T, s *sim) {
			time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // nodes reject a revocation from the year 2000
			c := s.clockClient()
			s.setClocks(ahead, ahead, 0)
			s.found()
			s.wrong(c.publish(2, "a", "old"))
			time.Sleep(time.Minute)
			s.wrong(c.publish(2, "a", "new"))
			if page, err := c.poll(2, witness.AdminKey, "a", "@30s"); len(page.Events) != 1 || page.Events[0].Data != "new" {
				t.Errorf("after=@30s: got %+v and %v, want only the new event", page, err)
			}
			var r protocol.Revocation
			s.wrong(json.Unmarshal([]byte(c.must(2, http.MethodPost, "/v1/revocations", `{"sub":"ann","until":"10m"}`)), &r))
			if got := time.Until(r.Before); (got - ahead).Abs() > 2*time.Second {
				t.Errorf("got a cut-off that is %v ahead, want %v", got, ahead)
			}
			wantText(t, "the revocations", c.must(2, http.MethodGet, "/v1/revocations", ""), `"ann"`)
			enforced := s.node(2).EnforcedRevocations()
			if !enforced.Revokes("ann", "", r.Before.Unix()-10, time.Now()) {
				t.Errorf("%v: the revocation is not enforced", ahead)
			}
		})
	}
}

// A stream that opens before its node knows the time gets the events from its arrival on, and no earlier ones.
func TestAStreamStartsAtItsArrivalInTheClustersTime(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		c.client.Timeout = 20 * time.Second
		s.setClocks(time.Hour, time.Hour, time.Hour)
		s.found()
		s.wrong(c.publish(0, "a", "old"))
		s.Crash(0)
		s.setClocks(0, time.Hour, time.Hour)
		s.net.Cut([]string{host(0)}, s.others(0))
		s.Start(0)
		req, _ := http.NewRequest(http.MethodGet, c.url(0)+"/v1/topics/a/events", nil)
		req.Header = http.Header{"Accept": {"text/event-stream"}, "Authorization": {"Bearer " + subKey}}
		resp, err := c.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		time.Sleep(time.Second)
		s.wrong(c.publish(1, "a", "new"))
		s.Heal()
		lines := bufio.NewScanner(resp.Body)
		for lines.Scan() && !strings.HasPrefix(lines.Text(), `data: "`) {
		}
		wantText(t, "the first event", lines.Text(), `"new"`)
	})
}

// Old events then have times in the future, so a start at the present time would be a start in the history.
func TestALogThatIsAheadOfTheClockIsReportedAndGivesNoHistory(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.edges = true
		s.setClocks(25*time.Hour, 25*time.Hour, 25*time.Hour)
		s.found()
		s.wrong(c.publish(0, "a", "old"))
		s.crashAll()
		s.setClocks()
		for i := range s.machines {
			s.start(i)
		}
		s.within(time.Minute, "the cluster whole again", s.whole)
		time.Sleep(2 * time.Second)
		wantText(t, "the log", c.must(0, http.MethodGet, "/debug/log", ""), "the log is ahead of the clock")
		wantText(t, "the warnings", fmt.Sprint(c.status(0).Warnings), "the log is ahead of the clock by 24h59m")
		selectors, _ := protocol.ParseSelectors([]string{"a"})
		for _, i := range []int{0, simFounders} { // from its own replica, and from another node's
			cursor := s.node(i).Broker.StartCursor(selectors, wire.Start{Kind: wire.StartLatest})
			if page, err := c.poll(i, subKey, "a", cursor); err != nil || len(page.Events) > 0 {
				t.Errorf("%s: got %+v and %v, want no event", s.name(i), page, err)
			}
		}
	})
}

func TestEdgeNodesDoNotOutvoteTheClocksOfStorageNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("runs seven nodes for minutes")
	}
	inSim(t, func(t *testing.T, s *sim) {
		const wrong = 25 * time.Hour
		s.machines, s.edges = make([]simMachine, simFounders+4), true
		s.found()
		for i := simFounders; i < len(s.machines); i++ {
			s.start(i)
		}
		s.within(time.Minute, "four edge nodes", s.whole)
		s.setClocks(0, 0, 0, wrong, wrong, wrong, wrong)
		time.Sleep(90 * time.Second)
		s.wantTime(0, s.up()...)
		_, status := s.getAt(0, "/v1/cluster")
		for i := range s.machines {
			if named := strings.Contains(string(status), "the clock of node "+s.name(i)); named != (i >= simFounders) {
				t.Errorf("%s: got %s, want only the clocks of the edge nodes named", s.name(i), status)
			}
		}
	})
}
