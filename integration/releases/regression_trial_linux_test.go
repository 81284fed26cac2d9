//go:build release

package releases

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/lag"
	"github.com/pushd/pushd/integration/internal/proxy"
)

const (
	containerMiB = 512
	goMemLimit   = "GOMEMLIMIT=435MiB" // what a node chooses in such a container

	// patience ends an attempt. It exceeds a node's own deadlines, so that only a client that hangs fails by it.
	patience = 20 * time.Second
)

// caddyfile sends everything except WebSockets over one HTTP/2 connection, as Caddy does for any node with TLS.
const caddyfile = `{
	admin off
}
http://%s {
	bind 127.0.0.1
	reverse_proxy https://%s {
		transport http {
			tls_trusted_ca_certs %s
		}
	}
}
`

// trial is one program under one condition. All clients use its first node.
type trial struct {
	t        *testing.T
	nodes    []*harness.Process
	syncs    []*lag.Syncs // by node
	routes   []*route     // the direct one first
	endpoint *harness.Receiver
}

// runTrial returns the outcomes of the clients during a condition and just after it.
func runTrial(t *testing.T, program string, c condition, size int) *outcomes {
	s, results := startTrial(t, program, c, size), newOutcomes()
	s.wantAllServed()
	var attempts sync.WaitGroup
	defer attempts.Wait()
	staying, leave := context.WithCancel(t.Context())
	defer leave()
	arriving, stopArrivals := context.WithCancel(staying)
	defer stopArrivals()

	for _, r := range s.routes {
		for name, open := range streams {
			read := s.stay(r, open, staying.Done())
			attempts.Go(func() { results.record("lasting "+name+" "+r.name, read()) })
		}
	}
	if c.begin != nil {
		c.begin(s)
	}
	for _, r := range s.routes {
		for _, user := range slices.Concat(ordinaryClients, c.clients) {
			attempts.Go(func() {
				repeat(arriving.Done(), user.every, func() { s.attempt(&attempts, user, r, results) })
			})
		}
	}
	c.last(s)
	stopArrivals()
	for _, p := range s.nodes {
		results.record("memory limit of "+p.Name, checkPeakMemory(p))
	}
	if c.finish != nil {
		c.finish(s)
	}
	leave()
	attempts.Wait()
	t.Log(results)
	return results
}

func startTrial(t *testing.T, program string, c condition, size int) *trial {
	s := &trial{t: t, endpoint: harness.NewReceiver(t, nil)}
	var dirs []string
	for range size {
		dirs = append(dirs, disks.Small(t, cmp.Or(c.diskMiB, diskMiB)))
		s.syncs = append(s.syncs, &lag.Syncs{})
	}
	flags, token := slices.Concat(harness.OpenFlags, c.flags), ""
	if c.hasKeys {
		key := filepath.Join(t.TempDir(), "auth.key")
		harness.MustRun(t, "keygen", key)
		token = harness.MustRun(t, "token", "--key-file", key, "--cap", "**=*", "--cap", "$**=*")
		flags = append(flags, "--auth-hs256-key-file", key)
	}
	s.nodes = harness.NewNodes(t, size, flags...)
	authority := harness.UseTLS(t, s.nodes...)
	for i, p := range s.nodes {
		p.Program, p.Dir, p.Token = program, dirs[i], token
		p.Run = func(cmd *exec.Cmd) error {
			cmd.Env = append(os.Environ(), goMemLimit, "PUSHD_MINCORE=1") // as without the filter that delays syncs
			return s.syncs[i].Start(cmd)
		}
	}
	harness.ServeCluster(s.nodes)

	p, caddy := s.nodes[0], harness.NewNode(t, "caddy")
	proxy.Serve(caddy, fmt.Sprintf(caddyfile, caddy.Client, p.Client, authority), "run", "--adapter", "caddyfile", "--config")
	caddy.Token = token
	s.routes = []*route{newRoute("directly", p, s.endpoint), newRoute("through Caddy", caddy, s.endpoint)}
	p.Register(s.endpoint, `"topics":["orders.*"]`)
	p.Put("/v1/consumers/jobs", `{"topics":["jobs"]}`)
	p.Put("/v1/consumers/idle", `{"topics":["quiet"]}`)
	p.Store("news", "news")
	s.inBackground(300*time.Millisecond, func() { p.TryPublish("news", rand.Text()) })
	return s
}

// wantAllServed proves the clients on a healthy cluster. One that failed everywhere would never show a regression.
func (s *trial) wantAllServed() {
	s.nodes[0].Wait("success for every client", func() error {
		var attempts sync.WaitGroup
		results := newOutcomes()
		for _, r := range s.routes {
			for _, user := range ordinaryClients {
				s.attempt(&attempts, user, r, results)
			}
		}
		attempts.Wait()
		if len(results.failed()) > 0 {
			return fmt.Errorf("%v", results)
		}
		return nil
	})
}

// attempt starts one round of a client. Like independent users, it does not wait for the preceding round.
func (s *trial) attempt(attempts *sync.WaitGroup, user ordinaryClient, r *route, results *outcomes) {
	for range user.atOnce {
		attempts.Go(func() {
			ctx, cancel := context.WithTimeout(s.t.Context(), patience)
			defer cancel()
			results.record(user.name+" "+r.name, user.attempt(r, ctx))
		})
	}
}

// stay opens a stream. The returned function reads it until a channel closes, and wants every event.
func (s *trial) stay(r *route, open streamOpener, until <-chan struct{}) (read func() error) {
	ctx, cancel := context.WithCancel(s.t.Context())
	s.t.Cleanup(cancel)
	next, err := open(r, ctx)
	if err != nil {
		s.t.Fatalf("subscribe %s: %v", r.name, err)
	}
	return func() error {
		silence := time.AfterFunc(patience, cancel)
		defer silence.Stop()
		for last := uint64(0); ; {
			offset, err := next()
			switch {
			case err == errDrained:
				return nil
			case err != nil:
				return err
			case last > 0 && offset != last+1:
				return fmt.Errorf("got offset %d after %d", offset, last)
			}
			last = offset
			silence.Reset(patience)
			select {
			case <-until:
				return nil
			default:
			}
		}
	}
}

// inBackground repeats a step until the test ends.
func (s *trial) inBackground(every time.Duration, step func()) {
	var running sync.WaitGroup
	running.Go(func() { repeat(s.t.Context().Done(), every, step) })
	s.t.Cleanup(running.Wait)
}

func repeat(until <-chan struct{}, every time.Duration, step func()) {
	for tick := time.Tick(every); ; {
		step()
		select {
		case <-until:
			return
		case <-tick:
		}
	}
}

// checkPeakMemory returns an error if a container's limit would have killed a running node, or if the node has crashed.
func checkPeakMemory(p *harness.Process) error {
	if p.HasEnded() && p.Cmd.ProcessState.Success() {
		return nil
	}
	peak, err := peakMiB(p)
	if peak > containerMiB {
		return fmt.Errorf("a peak of %.0f MiB", peak)
	}
	return err
}

// peakMiB returns the most resident memory that a running node has had.
func peakMiB(p *harness.Process) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	if err != nil {
		return 0, fmt.Errorf("the node has crashed: %w", err)
	}
	kib, err := numberAfter(string(status), "VmHWM:")
	return kib / 1024, err
}

// numberAfter returns the value of the line that starts with a label.
func numberAfter(text, label string) (n float64, err error) {
	_, rest, _ := strings.Cut(text, "\n"+label)
	_, err = fmt.Sscan(rest, &n)
	if err != nil {
		return 0, fmt.Errorf("read %q: %w", label, err)
	}
	return n, nil
}
