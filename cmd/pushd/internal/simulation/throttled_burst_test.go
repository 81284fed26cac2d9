package simulation

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// burstPadding is the start of a burst, with which a node measures a link. No other message of these tests has so many zeros.
var burstPadding = make([]byte, 12<<10)

// burstConn reports bursts before it sends them.
type burstConn struct {
	net.Conn
	before func(size int)
}

func (c burstConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, burstPadding) {
		c.before(len(p))
	}
	return c.Conn.Write(p)
}

// watchBursts makes the nodes that start from now on call before whenever they send a burst to another storage node.
func (s *sim) watchBursts(before func(from, to, size int)) {
	machineAt := func(addr string) int {
		return slices.IndexFunc([]int{0, 1, 2}, func(i int) bool { return strings.HasPrefix(addr, host(i)+":") })
	}
	s.adjust = func(c *Config) {
		from, dial := machineAt(c.PeerAddr), c.Machine.Dial
		c.Machine.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			to := machineAt(addr)
			if err != nil || from < 0 || to < 0 || to == from {
				return conn, err
			}
			return burstConn{conn, func(size int) { before(from, to, size) }}, nil
		}
	}
}

// The leader's link recovers while its followers measure theirs. Its own measurement then fails for another reason.
func TestAnInterruptedMeasurementIsNoVerdict(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for name, c := range map[string]struct {
		leader, follower bool
		pause            time.Duration
	}{
		"the leader pauses":  {leader: true, pause: 500 * time.Millisecond},
		"its follower hangs": {follower: true, pause: 3 * time.Second},
		"both pause":         {leader: true, follower: true, pause: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(_ *testing.T, world *sim) {
				pause := func(i int) {
					world.net.Pause(host(i))
					time.AfterFunc(c.pause, func() { world.net.Resume(host(i)) })
				}
				var began, interrupted atomic.Bool
				world.watchBursts(func(from, to, _ int) {
					if !began.Load() || interrupted.Load() {
						return
					}
					world.net.Heal()
					if from != 0 {
						return
					}
					interrupted.Store(true)
					if c.leader {
						pause(from)
					}
					if c.follower {
						pause(to)
					}
				})
				s := foundEvenlyLed(world)
				// If only one follower measures, the link recovers without a measurement by the leader.
				s.within(3*time.Minute, "the leader's own measurement", func() bool {
					s.within(time.Minute, "evenly spread leaders", s.evenlyLed)
					s.net.Throttle(host(0), throttledRate)
					began.Store(true)
					defer s.flood(s.topicLedBy(0))()
					s.wantNoVerdictFor(15 * time.Second)
					return interrupted.Load()
				})
				s.wantNoVerdictFor(5 * time.Second)
			})
		})
	}
}

// Pauses cost the nodes their leaderships, so several compare links at once. Each link carries one measurement and is then slow
// for a moment, as behind a token bucket. If two nodes stood aside, the third might lack the entries to be elected.
func TestTwoOfThreeNodesNeverStandAsideTogether(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	const largestBurst = 1 << 20
	inSim(t, func(t *testing.T, s *sim) {
		var mu sync.Mutex // guards slowUntil
		var slowUntil [simFounders]time.Time
		var slowed atomic.Bool
		s.watchBursts(func(from, _, size int) {
			mu.Lock()
			slowFor := time.Until(slowUntil[from])
			if size >= largestBurst {
				slowFor, slowUntil[from] = 0, time.Now().Add(1500*time.Millisecond)
				slowed.Store(true)
			}
			mu.Unlock()
			time.Sleep(slowFor)
		})
		s.partitions = 8
		s.found()
		for i := range simFounders {
			s.net.Degrade(host(i), 0, time.Millisecond)
		}
		const rounds = 20
		for round := 0; round < rounds || !slowed.Load(); round++ {
			if round == 10*rounds {
				t.Fatal("no node has measured its link")
			}
			<-s.pauseAll(0)
			time.Sleep(4 * time.Second)
			aside := slices.DeleteFunc(s.up(), func(i int) bool { return !s.node(i).probe().Report().Throttled })
			if len(aside) > 1 {
				t.Fatalf("after %d pauses, the nodes %v have all given up their leaderships", round+1, aside)
			}
		}
	})
}
