package simulation

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const narrowPathBytes = 1400

// narrowPaths drops large packets on the peer connections between some hosts. Heartbeats still pass.
type narrowPaths struct{ pairs sync.Map }

func (p *narrowPaths) add(machine int, others ...int) {
	for _, other := range others {
		p.pairs.Store([2]string{host(machine), host(other)}, true)
		p.pairs.Store([2]string{host(other), host(machine)}, true)
	}
}

func (p *narrowPaths) affect(conn net.Conn) bool {
	from, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	to, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	_, ok := p.pairs.Load([2]string{from, to})
	return ok
}

func (p *narrowPaths) tap(c *Config) {
	dial, listen := c.Machine.Dial, c.Machine.Listen
	c.Machine.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &narrowConn{Conn: conn, paths: p}, nil
	}
	c.Machine.Listen = func(addr string) (net.Listener, error) {
		l, err := listen(addr)
		if err != nil || !strings.HasSuffix(addr, ":7341") {
			return l, err
		}
		return narrowListener{l, p}, nil
	}
}

// narrowConn delivers nothing after a dropped packet, as TCP would.
type narrowConn struct {
	net.Conn
	paths   *narrowPaths
	stalled atomic.Bool
}

func (c *narrowConn) Write(b []byte) (int, error) {
	if len(b) > narrowPathBytes && c.paths.affect(c) {
		c.stalled.Store(true)
	}
	if c.stalled.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

type narrowListener struct {
	net.Listener
	paths *narrowPaths
}

func (l narrowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &narrowConn{Conn: conn, paths: l.paths}, nil
}

// fiveNodes are storage nodes, by their first role in partition 0. Bystanders have no replica of it.
type fiveNodes struct {
	*sim
	narrow                narrowPaths
	firstLeader           int
	followers, bystanders []int
}

func inFiveNodes(t *testing.T, replicas int, test func(*fiveNodes)) {
	inSim(t, func(_ *testing.T, s *sim) {
		f := &fiveNodes{sim: s}
		s.machines = make([]simMachine, 5)
		s.adjust = func(c *Config) {
			c.Replicas = replicas
			f.narrow.tap(c)
		}
		for i := range s.machines {
			s.start(i)
		}
		time.Sleep(time.Minute)
		f.firstLeader = s.leader()
		for i := range s.machines {
			if _, ok := s.node(i).probe().Replica(0); !ok {
				f.bystanders = append(f.bystanders, i)
			} else if i != f.firstLeader {
				f.followers = append(f.followers, i)
			}
		}
		test(f)
	})
}

func (f *fiveNodes) closePorts(callers, called []int) {
	for _, from := range callers {
		for _, to := range called {
			site{sim: f.sim}.ClosePeerPort(from, to)
		}
	}
}

func (f *fiveNodes) publishLarge(i int) error {
	_, err := f.node(i).Broker.Publish(f.Context(), &protocol.Publish{Event: protocol.Event{Topic: f.topicOf(0), Data: make([]byte, 2*narrowPathBytes)}})
	return err
}

func TestALeaderThatLosesLargePacketsIsDeposedBesideAnotherFault(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	for name, strike := range map[string]func(*fiveNodes){
		"none":                         func(*fiveNodes) {},
		"a bystander cannot call":      func(f *fiveNodes) { f.closePorts(f.bystanders[:1], f.up()) },
		"a bystander cannot be called": func(f *fiveNodes) { f.closePorts(f.up(), f.bystanders[:1]) },
	} {
		t.Run(name, func(t *testing.T) {
			inFiveNodes(t, 3, func(f *fiveNodes) {
				strike(f)
				time.Sleep(10 * time.Second)
				f.narrow.add(f.firstLeader, f.up()...)
				f.wantElectionsToEnd()
				f.wrong(f.publishLarge(f.followers[0]))
			})
		})
	}
}

// In each case a follower misses a large entry that the other voters have, so it cannot win.
func TestAFollowerThatLosesItsElectionsBacksOff(t *testing.T) {
	if testing.Short() {
		t.Skip("runs several clusters for minutes")
	}
	for name, c := range map[string]struct {
		replicas int
		strike   func(*fiveNodes)
	}{
		"it needs the leader's vote": {2, func(f *fiveNodes) { f.narrow.add(f.firstLeader, f.up()...) }},
		"two voters share the path": {3, func(f *fiveNodes) {
			for _, i := range []int{f.firstLeader, f.followers[1]} {
				f.narrow.add(i, f.followers[0], f.bystanders[0], f.bystanders[1])
			}
		}},
		"the third voter cannot call": {3, func(f *fiveNodes) {
			f.narrow.add(f.firstLeader, f.followers[0], f.bystanders[0], f.bystanders[1])
			f.closePorts(f.followers[1:], f.up())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inFiveNodes(t, c.replicas, func(f *fiveNodes) {
				c.strike(f)
				if err := f.publishLarge(f.firstLeader); protocol.CodeOf(err) != protocol.OutcomeUnknown {
					f.wrong(err)
				}
				time.Sleep(2 * time.Minute)
				r, _ := f.node(f.firstLeader).probe().Replica(0)
				before := r.Term()
				time.Sleep(time.Minute)
				// A challenge takes a term, and the leader needs one or more to return.
				if got := r.Term() - before; got > 10 {
					f.Errorf("got %d terms in a minute, want at most 10", got)
				}
			})
		})
	}
}
