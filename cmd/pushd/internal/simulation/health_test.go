package simulation

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/inbound"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/raftstore"
)

func TestTheStatusHasTheVerdictOnHealth(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		c := s.clockClient()
		s.found()
		time.Sleep(time.Second)
		wantText(t, "the status", c.must(0, http.MethodGet, "/v1/cluster", ""), `"health":{"status":"healthy","problems":[],"warnings":[]}`)
		want := func(status string, problems ...string) {
			t.Helper()
			h := c.status(0).Health
			wantText(t, "the verdict", h.Status, status)
			wantText(t, "the problems", fmt.Sprint(h.Problems), problems...)
		}
		s.SetClock(1, 5*time.Second)
		want("healthy")
		s.SetClock(1, 6*time.Second)
		want("degraded", "the clock of node n2-0 is 6s ahead of the cluster's time")
		s.SetClock(1, 0)
		s.Crash(1)
		time.Sleep(20 * time.Second)
		want("degraded", "node n2-0 is down", "partition 0: 2 of 3 replicas up to date")
		s.Crash(2)
		time.Sleep(20 * time.Second)
		want("critical", "partition 0: no leader, so publishing fails")
	})
}

// raftSwitch closes and refuses all Raft connections while it is off. Gossip and other calls still work.
type raftSwitch struct {
	mu    sync.Mutex // guards what follows
	off   bool
	conns []net.Conn
}

func (w *raftSwitch) install(c *Config) {
	store := c.Machine.Store
	c.Machine.Store = func(o *raftstore.Options) {
		store(o)
		dial := o.Dial
		o.Dial = func(ctx context.Context, id string) (net.Conn, error) {
			conn, err := dial(ctx, id)
			w.mu.Lock()
			defer w.mu.Unlock()
			if err == nil && w.off {
				_ = conn.Close()
			} else if err == nil {
				w.conns = append(w.conns, conn)
			}
			return conn, err
		}
	}
}

func (w *raftSwitch) set(off bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.conns {
		_ = conn.Close()
	}
	w.off, w.conns = off, nil
}

func TestTheVerdictTimesAnElectionBetweenRequests(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		var raft raftSwitch
		s.adjust = raft.install
		s.found()
		verdict := func() string { return fmt.Sprint(*s.node(0).Status(t.Context()).Health) }
		for range 2 { // the second election is timed from its own start
			raft.set(true)
			time.Sleep(3 * time.Second)
			wantText(t, "at first", verdict(), "{degraded", "election in progress")
			time.Sleep(6 * time.Second)
			wantText(t, "later", verdict(), "{critical", "no leader was elected within 5s")
			raft.set(false)
			time.Sleep(10 * time.Second)
		}
		wantText(t, "at last", verdict(), "{healthy")
	})
}

func TestNodesWhoseSourcesDifferAreAWarning(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		secret, err := input.ParseSecret("a-secret-of-the-shop-of-some-length")
		s.wrong(err)
		for i, want := range []string{"(n1-0 | n2-0, n3-0)", "(n1-0, n2-0 | n3-0)", ""} {
			cfg := s.node(i).Config
			cfg.Sources = []inbound.Source{{Name: "shop", Scheme: "github", Secrets: []input.Secret{secret}, Topic: "shop"}}
			s.node(i).Reload(cfg)
			h := s.node(0).Status(t.Context()).Health
			if got := fmt.Sprint(h.Warnings); !strings.Contains(got, want) || (want == "") != (got == "[]") || strings.Contains(fmt.Sprint(h.Problems), "sources") {
				t.Errorf("after %d reloads: got %+v, want a warning with %q", i+1, h, want)
			}
		}
	})
}
