package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/cmd/pushd/internal/testports"
	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
)

const skewedNodeVariable = "PUSHD_TEST_SKEWED_NODE"

// skewedNode describes a process that runs a node with a wrong wall clock.
type skewedNode struct {
	Name, Dir, Keys string
	Addrs           [3]string // of clients, peers and gossip
	Join            []string
	Ahead           time.Duration
}

// TestMain runs a skewedNode instead of the tests if the environment describes one.
func TestMain(m *testing.M) {
	var p skewedNode
	if json.Unmarshal([]byte(os.Getenv(skewedNodeVariable)), &p) != nil {
		m.Run()
		return
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // until the test's process has exited
		os.Exit(1)
	}()
	err := node.Run(context.Background(), Config{
		NodeName: p.Name, DataDir: p.Dir, AuthKeysFile: p.Keys, ClientAddr: p.Addrs[0], PeerAddr: p.Addrs[1], GossipAddr: p.Addrs[2], Join: p.Join, Partitions: 1, InsecureCluster: true,
		WebhookAllowHTTP: true, WebhookAllowPrivate: true, WebhookNoVerify: true,
		Log: slog.New(slog.NewTextHandler(os.Stderr, nil)), Machine: node.Machine{Clocks: clock.Machine{Wall: func() time.Time { return time.Now().Add(p.Ahead) }}},
	}, nil)
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// skewedCluster has three processes.
type skewedCluster struct {
	clockClient
	nodes   [3]skewedNode
	running [3]*exec.Cmd
}

func newSkewedCluster(t *testing.T) *skewedCluster {
	c, dir := &skewedCluster{}, t.TempDir()
	c.clockClient = clockClient{t, &http.Client{Timeout: time.Minute}, func(i int) string { return "http://" + c.nodes[i].Addrs[0] }}
	keys := writeClockKeys(t, dir)
	for i := range c.nodes {
		n := &c.nodes[i]
		n.Name, n.Dir, n.Keys = fmt.Sprint("n", i+1), filepath.Join(dir, fmt.Sprint(i)), keys
		for j := range n.Addrs {
			n.Addrs[j] = reservePort(t)
		}
		if i > 0 {
			n.Join = []string{c.nodes[0].Addrs[2]}
		}
		t.Cleanup(func() { c.kill(i) })
	}
	return c
}

func (c *skewedCluster) start(i int, ahead time.Duration) {
	c.nodes[i].Ahead = ahead
	spec, _ := json.Marshal(c.nodes[i]) // strings and a number
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), skewedNodeVariable+"="+string(spec)), c.t.Output()
	_, err := cmd.StdinPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		c.t.Fatal(err)
	}
	c.running[i] = cmd
}

func (c *skewedCluster) kill(nodes ...int) {
	for _, i := range nodes {
		if cmd := c.running[i]; cmd != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			c.running[i] = nil
		}
	}
}

// until polls, because a process announces nothing.
func (c *skewedCluster) until(what string, ok func() bool) {
	c.t.Helper()
	for began := time.Now(); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			c.t.Fatalf("not within a minute: %s", what)
		}
	}
}

func (c *skewedCluster) awaitReady(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.until("the node ready", func() bool { return c.notReady(i) == "" })
	}
}

func (c *skewedCluster) awaitVoters() {
	c.t.Helper()
	c.until("three voters", func() bool {
		s := c.status(0)
		return s.Health.Status == protocol.ClusterHealthy && len(s.Nodes) == 3 && !slices.ContainsFunc(s.Meta.Replicas, func(r protocol.ReplicaStatus) bool { return !r.Voter })
	})
}

func TestProcessesIgnoreOneSlowClockAfterAStopOfAll(t *testing.T) {
	t.Parallel()
	c := newSkewedCluster(t)
	for i := range c.nodes {
		c.start(i, 0)
	}
	c.awaitReady(0, 1, 2)
	c.awaitVoters()
	c.must(0, http.MethodPut, "/v1/policies/timed", `{"max_age":"5m"}`)
	c.must(0, http.MethodPut, "/v1/consumers/jobs", `{"topics":["jobs"],"lease":"5m"}`)
	c.until("a publish", func() bool { return c.publish(0, "jobs", "job") == nil })
	c.until("a short lease", func() bool {
		p, _ := c.page(0, witness.AdminKey, http.MethodPost, "/v1/consumers/jobs/pull", `{"lease":"1s"}`)
		return len(p.Events) > 0
	})
	c.kill(0, 1, 2)

	const later = 10 * time.Minute // the length of the stop
	c.start(0, later-time.Hour)
	c.start(1, later)
	c.until("/readyz names the clocks", func() bool { return strings.Contains(c.notReady(1), "the clock of n1 is 1h0m0s behind that of n2") })
	if page, err := c.poll(1, subKey, "jobs", "latest"); err == nil {
		t.Errorf("got %+v from a node that does not know the time, want an error", page)
	}
	c.start(2, later)
	c.awaitReady(0, 1, 2)
	c.until("the status names the clock", func() bool {
		return strings.Contains(fmt.Sprint(c.status(1).Health.Problems), "the clock of node n1 is 1h0m0s behind")
	})
	c.until("the log names the clock", func() bool {
		return strings.Contains(c.must(0, http.MethodGet, "/debug/log", ""), `node=n1 difference="1h0m0s behind`)
	})
	c.until("the event whose lease has ended", func() bool { p, _ := c.pull(0, "jobs"); return len(p.Events) > 0 })
	c.until("a publish", func() bool { return c.publish(0, "timed", "kept") == nil })

	c.kill(0)
	c.start(0, later)
	c.awaitReady(0)
	c.kill(1)
	c.until("a publish under the next leader", func() bool { return c.publish(0, "timed", "newer") == nil })
	var page clockPage
	c.until("a page", func() bool { page, _ = c.poll(0, witness.AdminKey, "timed", "earliest"); return page.UpToDate })
	if len(page.Events) < 2 || page.Events[0].Data != "kept" {
		t.Errorf("got %+v, want both events", page)
	}
	c.until("a pull", func() bool { p, err := c.pull(0, "jobs"); page = p; return err == nil })
	if len(page.Events) > 0 {
		t.Errorf("got %+v during its lease", page.Events)
	}
}

var testPorts = testports.ForSimulation()

func reservePort(t *testing.T) string {
	port, err := testPorts.Take()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", port)
}
