package simulation

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

func TestANewClusterNamesItsClosedPeerPorts(t *testing.T) {
	for name, closed := range map[string][]int{"one node": {2}, "all nodes": {0, 1, 2}, "an edge node": {3}} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.alike, s.edges = true, true
				for i := range s.machines {
					for _, to := range closed {
						site{sim: s}.ClosePeerPort(i, to)
					}
					s.start(i)
				}
				time.Sleep(20 * time.Second)
				for _, asked := range s.up() {
					for _, i := range closed {
						want := "node " + s.name(i) + " is up, but does not respond at " + host(i) + ":7341"
						unknowable := asked == i && len(closed) > 1 // no storage node can tell it
						if !unknowable && !s.statusSays(asked, want) || s.statusSays(asked, "start the other nodes") {
							t.Errorf("%s: got %+v, want %q and no advice to start nodes", s.name(asked), s.node(asked).Status(t.Context()).Health, want)
						}
					}
				}
				s.Heal()
				s.within(time.Minute, "the cluster whole", s.whole)
			})
		})
	}
}

func TestAnEdgeNodeThatCannotCallMakesNoStorageNodeUnready(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.machines, s.edges = make([]simMachine, simFounders+2), true
		s.found()
		s.start(simFounders)
		s.start(simFounders + 1)
		s.within(time.Minute, "the edge nodes", s.whole)
		for i := range s.machines {
			site{sim: s}.ClosePeerPort(simFounders, i)
		}
		time.Sleep(truthWithin)
		for i := range simFounders {
			s.net.Degrade(host(i), 0, 20*time.Millisecond) // so that the election takes time
			if s.node(i).probe().CatalogGroup().IsLeader() {
				s.Crash(i)
			}
		}
		for range 300 {
			time.Sleep(10 * time.Millisecond)
			for _, i := range s.up() {
				if err := s.node(i).CheckServing(); (err != nil) != (i == simFounders) {
					t.Fatalf("%s: got %v, want only the blocked node not ready", s.name(i), err)
				}
			}
		}
	})
}

func TestANodeThatOneFirewallRejectsIsRelayed(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.edges = true
		s.found()
		leader := host(s.leader()) + ":7341"
		s.adjust = func(c *Config) {
			dial := c.Machine.Dial
			c.Machine.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if addr == leader {
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx, addr)
			}
		}
		s.start(simFounders)
		time.Sleep(15 * time.Second)
		s.wrong(s.publishAt(simFounders, "a", "1"))
	})
}

// The firewall spares established connections, so a node behind it can still win elections.
func TestANodeWithAClosedPortDeposesNoLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	for first := range simFounders {
		inSim(t, func(t *testing.T, s *sim) {
			var closed sync.Map
			s.adjust = func(c *Config) {
				dial := c.Machine.Dial
				c.Machine.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					if _, drops := closed.Load(addr); drops {
						<-ctx.Done()
						return nil, ctx.Err()
					}
					return dial(ctx, addr)
				}
			}
			s.found()
			for _, i := range []int{first, (first + 1) % simFounders} {
				closed.Store(host(i)+":7341", true)
				s.wantElectionsToEnd()
			}
			if s.leader() == first {
				t.Errorf("%s took the lead after its port was closed", s.name(first))
			}
		})
	}
}

func TestAReplicaThatCannotWinDeposesNoLeader(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(c *Config) { c.Replicas = 2 }
		for i := range simFounders {
			s.start(i)
		}
		time.Sleep(30 * time.Second)
		leader := s.leader()
		for i := range simFounders {
			site{sim: s}.ClosePeerPort(i, leader)
		}
		s.wantElectionsToEnd()
	})
}

func (s *sim) wantElectionsToEnd() {
	s.Helper()
	terms := func() (list []map[uint16]uint64) {
		for _, i := range s.up() {
			list = append(list, s.termsAt(i))
		}
		return list
	}
	time.Sleep(truthWithin)
	before := terms()
	time.Sleep(10 * time.Second)
	if after := terms(); !slices.EqualFunc(after, before, maps.Equal) {
		s.Errorf("got the terms %v after %v, want no more elections", after, before)
	}
}

func TestAPusherQueryOutlastsASilentNode(t *testing.T) {
	for name, strike := range map[string]func(*sim){
		"crashed": func(s *sim) { s.Crash(2) },
		"frozen":  func(s *sim) { s.Freeze(2) },
		"closed port": func(s *sim) {
			site{sim: s}.ClosePeerPort(0, 2)
			site{sim: s}.ClosePeerPort(1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				s.found()
				strike(s)
				if responses, missing := s.node(0).AskPusherApps(t.Context(), []byte(`{"stats":true}`)); len(responses) != 1 || len(missing) != 0 {
					t.Errorf("got %d responses and none from %v, want that of the other node", len(responses), missing)
				}
			})
		})
	}
}
