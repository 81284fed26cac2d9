package simulation

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// balancer checks a node's readiness regularly.
type balancer struct {
	host            string
	interval, phase time.Duration
}

// check counts the refusals until the node is gone or ctx ends.
func (b balancer) check(ctx context.Context, s *sim) (refusals int) {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, b.host, addr) }
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	for wait := b.phase; ; wait = b.interval {
		select {
		case <-ctx.Done():
			return refusals
		case <-time.After(wait):
		}
		if response, err := client.Get("http://" + host(0) + ":7340/readyz"); err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusServiceUnavailable {
				refusals++
			}
		}
	}
}

// checkersAt returns n checkers behind one address that check every 5 s, each a duration after the one before.
func checkersAt(host string, n int, apart time.Duration) (list []balancer) {
	for i := range n {
		list = append(list, balancer{host, 5 * time.Second, time.Duration(i) * apart})
	}
	return list
}

func TestAStoppingNodeServesUntilEachCheckerHasSeenTwoFailures(t *testing.T) {
	const a, b, s = "10.0.2.1", "10.0.2.2", time.Second
	for name, c := range map[string]struct {
		timeout   time.Duration // 0: the default
		balancers []balancer
		refusals  int           // that each has to see
		within    time.Duration // the node has to stop
	}{
		"nobody":                     {120 * s, nil, 0, s},
		"a single check":             {120 * s, []balancer{{a, time.Hour, 0}}, 0, s},
		"every 30 s":                 {120 * s, []balancer{{a, 30 * s, 0}}, 2, 101 * s},
		"every 5 s":                  {120 * s, []balancer{{a, 5 * s, 0}}, 2, 101 * s},
		"a slow one beside a fast":   {120 * s, []balancer{{a, s, 0}, {b, 30 * s, 0}}, 2, 101 * s},
		"three from one address":     {0, []balancer{{a, 2 * s, 0}, {a, 2 * s, 2 * s / 3}, {a, 2 * s, 4 * s / 3}}, 2, 6 * s},
		"three at the same moment":   {35 * s, checkersAt(a, 3, 0), 2, 16 * s},
		"four in step":               {35 * s, checkersAt(a, 4, time.Millisecond), 2, 16 * s},
		"eight, evenly spread":       {35 * s, checkersAt(a, 8, 5*s/8), 2, 16 * s},
		"a fast one, with defaults":  {0, []balancer{{a, s / 4, 0}}, 2, 2 * s},
		"the image's, with defaults": {0, []balancer{{a, 10 * s, 0}}, 0, 6 * s},
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, world *sim) {
				world.adjust = func(cfg *Config) { cfg.DrainTimeout = c.timeout }
				world.start(0)
				world.within(time.Minute, "a ready node", func() bool { return world.node(0).CheckReady() == nil })
				ctx, cancel := context.WithCancel(t.Context())
				var checkers sync.WaitGroup
				for _, b := range c.balancers {
					checkers.Go(func() {
						if got := b.check(ctx, world); got < c.refusals {
							t.Errorf("%+v saw %d failures, want %d", b, got, c.refusals)
						}
					})
				}
				time.Sleep(30*s + s/10)
				n, began := world.node(0), time.Now()
				world.Stop(0)
				if took := time.Since(began); took > c.within {
					t.Errorf("the node stopped after %v, want at most %v", took, c.within)
				}
				if left := n.Config.DrainTimeout - time.Since(began); left < node.AfterNotice-s {
					t.Errorf("%v of the drain timeout were left for the clients", left)
				}
				cancel()
				checkers.Wait()
			})
		})
	}
}

func TestChecksThatHaveEndedDoNotDelayAStop(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(cfg *Config) { cfg.DrainTimeout = 2 * time.Minute }
		s.start(0)
		starting, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		balancer{"10.0.2.1", time.Second, 0}.check(starting, s) // as a script that waits for the node
		time.Sleep(5 * time.Second)
		began := time.Now()
		s.Stop(0)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the node stopped after %v, want at once", took)
		}
	})
}

func TestReconnectsFitIntoWhatTheNoticeHasLeft(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.adjust = func(cfg *Config) { cfg.DrainTimeout = 2 * time.Minute }
		s.found()
		const readers = 1_000_000
		if got := s.node(0).DrainWindow(readers); got != 90*time.Second {
			t.Errorf("got %v without a notice, want three quarters of the timeout", got)
		}
		s.node(0).SetStopBegan(time.Now().Add(-100 * time.Second))
		if got := s.node(0).DrainWindow(readers); got != 19*time.Second {
			t.Errorf("got %v after a notice of 100 s, want 19 s", got)
		}
	})
}
