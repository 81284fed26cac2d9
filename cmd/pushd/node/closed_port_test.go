package node

import (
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
