package node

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

// narrowPaths drops large packets on the peer connections of some hosts. Heartbeats still pass.
type narrowPaths struct{ hosts sync.Map }

func (p *narrowPaths) affect(addr net.Addr) bool {
	name, _, _ := net.SplitHostPort(addr.String())
	_, ok := p.hosts.Load(name)
	return ok
}

func (p *narrowPaths) tap(c *Config) {
	dial, listen := c.network.dial, c.network.listen
	c.network.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return &narrowConn{Conn: conn, paths: p}, nil
	}
	c.network.listen = func(addr string) (net.Listener, error) {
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
	if len(b) > narrowPathBytes && (c.paths.affect(c.LocalAddr()) || c.paths.affect(c.RemoteAddr())) {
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

// startFiveOn starts five storage nodes. It returns a follower of partition 0, and a node without a replica of it.
func (s *sim) startFiveOn(paths *narrowPaths, replicas int) (follower, bystander int) {
	s.machines = make([]simMachine, 5)
	s.adjust = func(c *Config) {
		c.Replicas = replicas
		paths.tap(c)
	}
	for i := range s.machines {
		s.start(i)
	}
	time.Sleep(time.Minute)
	for i := range s.machines {
		if _, ok := s.node(i).probe().Replica(0); !ok {
			bystander = i
		} else if i != s.leader() {
			follower = i
		}
	}
	return follower, bystander
}

func (s *sim) publishLarge(i int) error {
	_, err := s.node(i).broker.Publish(s.Context(), &protocol.Publish{Event: protocol.Event{Topic: s.topicOf(0), Data: make([]byte, 2*narrowPathBytes)}})
	return err
}

func TestALeaderThatLosesLargePacketsIsDeposedBesideAnotherFault(t *testing.T) {
	for name, strike := range map[string]func(s *sim, bystander, other int){
		"none":                         func(*sim, int, int) {},
		"a bystander cannot call":      func(s *sim, bystander, other int) { site{sim: s}.ClosePeerPort(bystander, other) },
		"a bystander cannot be called": func(s *sim, bystander, other int) { site{sim: s}.ClosePeerPort(other, bystander) },
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(_ *testing.T, s *sim) {
				var paths narrowPaths
				follower, bystander := s.startFiveOn(&paths, 3)
				for other := range s.machines {
					strike(s, bystander, other)
				}
				time.Sleep(10 * time.Second)
				paths.hosts.Store(host(s.leader()), true)
				s.wantElectionsToEnd()
				s.wrong(s.publishLarge(follower))
			})
		})
	}
}

func TestAReplicaThatNeedsItsVoteDeposesNoLeader(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		var paths narrowPaths
		s.startFiveOn(&paths, 2)
		leader := s.leader()
		paths.hosts.Store(host(leader), true)
		// This leaves the leader with the longer log, so it votes for no other replica.
		if err := s.publishLarge(leader); protocol.CodeOf(err) != protocol.OutcomeUnknown {
			t.Fatalf("got %v, want a large event that is appended but not committed", err)
		}
		s.wantElectionsToEnd()
	})
}
