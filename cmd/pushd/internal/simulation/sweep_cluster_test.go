package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

const (
	sweptEventBytes   = 4 << 10
	sweptSegmentBytes = 16 * sweptEventBytes
)

// sweptCluster is a cluster whose files turn over quickly, and whose nodes may all fail at once.
type sweptCluster struct {
	*sim
	logs   []*nodeLog
	serial int // of the last event
}

// nodeLog is what a node has logged, and the errors with which it has exited.
type nodeLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *nodeLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *nodeLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// sweepsInFull reports whether a sweep tries every case, instead of a sample.
func sweepsInFull() bool { return os.Getenv("PUSHD_SWEEP") == "full" }

func memoryTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp(memoryDir(), "pushd-sweep-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// inSweptCluster runs a test with stopped nodes, whose data directories are below dir.
func inSweptCluster(t *testing.T, dir string, nodes, partitions int, test func(*sweptCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &sweptCluster{sim: newSim(t, 1, dir)}
		c.machines, c.partitions = make([]simMachine, nodes), partitions
		for range nodes {
			c.logs = append(c.logs, &nodeLog{})
		}
		c.adjust = func(cfg *Config) {
			cfg.SnapshotBytes = 4 * sweptSegmentBytes
			cfg.Log = slog.New(slog.NewTextHandler(c.logs[cfg.NodeName[1]-'1'], nil))
			cfg.Machine.Broker = func(o *broker.Options) { o.SegmentBytes = sweptSegmentBytes }
			store := cfg.Machine.Store
			cfg.Machine.Store = func(o *raftstore.Options) {
				store(o)
				o.SegmentBytes = sweptSegmentBytes
			}
		}
		defer c.end()
		defer c.logOnFailure()
		test(c)
	})
}

func (c *sweptCluster) logOnFailure() {
	if !c.Failed() {
		return
	}
	for i, log := range c.logs {
		text := log.String()
		c.Logf("the log of %s ends with:\n%s", c.name(i), text[max(0, len(text)-4000):])
	}
}

// tryStart starts a node that is down. It may refuse.
func (c *sweptCluster) tryStart(i int) {
	if c.node(i) != nil {
		return
	}
	machine := &c.machines[i]
	machine.disk, machine.state = memdisk.NewVolatile(newChance(1, 1)), machineTaken
	n, err := startNode(c.Context(), c.config(i, host(i), c.dataOf(i), machine.disk))
	if err != nil {
		fmt.Fprintln(c.logs[i], "exit:", err)
		return
	}
	c.set(i, n)
}

// reap ends the nodes that cannot continue, as their processes would.
func (c *sweptCluster) reap() {
	for _, i := range c.up() {
		n := c.node(i)
		select {
		case err := <-n.Fatal:
			fmt.Fprintln(c.logs[i], "exit:", err)
			c.set(i, nil)
			endNow(n)
		default:
		}
	}
}

// supervise restarts the nodes that have exited, and starts those that are down unless they are kept away.
func (c *sweptCluster) supervise() {
	c.reap()
	for i := range c.machines {
		if c.machines[i].state != machineLeaving {
			c.tryStart(i)
		}
	}
}

// runFor lets time pass under supervision.
func (c *sweptCluster) runFor(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(200 * time.Millisecond) {
		c.supervise()
	}
}

// awaitHealth supervises the nodes until all serve, with all their replicas.
func (c *sweptCluster) awaitHealth() {
	c.Helper()
	c.within(3*time.Minute, "a healthy cluster", func() bool {
		c.supervise()
		for i := range c.machines {
			if c.node(i) == nil || c.node(i).CheckReady() != nil {
				return false
			}
		}
		status := c.node(0).Status(c.Context())
		return status.Health.Status == protocol.ClusterHealthy && !status.Splitting && len(status.Meta.Replicas) == len(c.machines)
	})
}

func (c *sweptCluster) stopAll() {
	c.reap()
	for _, i := range c.up() {
		c.Stop(i)
	}
}

// insist repeats a call under supervision, until it succeeds at some node.
func (c *sweptCluster) insist(what string, call func(context.Context, *simNode) error) {
	c.Helper()
	c.await(3*time.Minute, func() error {
		c.supervise()
		err := c.attempt(call)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	})
}

func (c *sweptCluster) attempt(call func(context.Context, *simNode) error) error {
	up := c.up()
	if len(up) == 0 {
		return errors.New("no node runs")
	}
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Second)
	defer cancel()
	return call(ctx, c.node(up[c.chance.IntN(len(up))]))
}

// newPublish returns a call that publishes one new event, however often it is made, and notes the acknowledgement.
func (c *sweptCluster) newPublish(topic string) func(context.Context, *simNode) error {
	c.serial++
	id := fmt.Sprint("event-", c.serial)
	data := []byte(id + strings.Repeat(".", sweptEventBytes))
	return func(ctx context.Context, n *simNode) error {
		r, err := n.Broker.Publish(ctx, &protocol.Publish{Event: protocol.Event{Topic: topic, ID: id, Data: data}})
		if err == nil {
			c.wrong(c.ledger.Acknowledged(oracle.Event{Topic: topic, ID: string(data), Offset: r.Offset}))
		}
		return err
	}
}

// publishRounds publishes to each topic in turn.
func (c *sweptCluster) publishRounds(rounds int, topics ...string) {
	c.Helper()
	for range rounds {
		for _, topic := range topics {
			c.insist("publish", c.newPublish(topic))
		}
	}
}

// snapshotGroupsOnce has each replica try one snapshot.
func (c *sweptCluster) snapshotGroupsOnce() {
	for _, i := range c.up() {
		done := make(chan struct{})
		go func(n *simNode) {
			defer close(done)
			for _, r := range n.probe().Replicas() {
				_ = r.Snapshot() // the store repeats one that fails
			}
		}(c.node(i))
		select {
		case <-done:
		case <-time.After(time.Second): // a failed log blocks until its node stops
		}
	}
}

// missingEvents returns what each node lacks of the acknowledged events.
func (c *sweptCluster) missingEvents() (missing []error) {
	for _, i := range c.up() {
		for _, err := range c.ledger.Missing(c.readAll(i), keptOf) {
			missing = append(missing, fmt.Errorf("%s: %w", c.name(i), err))
		}
	}
	return missing
}

// wantEveryEvent starts the nodes, and reads all topics at each.
func (c *sweptCluster) wantEveryEvent() {
	c.Helper()
	c.awaitHealth()
	c.within(time.Minute, "everything at all replicas", c.level)
	for _, err := range c.missingEvents() {
		c.wrong(err)
	}
}

var numbersInName = regexp.MustCompile(`[0-9a-f]{16,}(-[0-9a-f]{16})?(-\d{4})?`)

// fileKind returns a file's path in its data directory, with N in place of the numbers that change as it ages.
func fileKind(dir, path string) string {
	name, _ := filepath.Rel(dir, path)
	return numbersInName.ReplaceAllString(name, "N")
}
