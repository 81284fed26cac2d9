//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol/client"
)

// TestChaosEveryAcknowledgedEventReachesEveryReaderOnce has real nodes go through
// what package nemesis lists, while publishers publish in each way and readers
// follow over each delivery system, some of which change it, and the node, all the
// time. At the end every reader must have had every acknowledged event once and in
// order, every node must have the same history, webhooks everything at least once,
// and publishes with an expected offset must be linearizable. The clients of
// package witness check that no node passes stale state off as current, that gaps are right, and that
// scheduled events are published once and not early, unless they were canceled or replaced.
//
// The partitions split just before one of the faults, or three times in a long run.
//
// PUSHD_CHAOS=long goes on for PUSHD_CHAOS_MINUTES (10); PUSHD_SEED repeats the
// faults of another run.
func TestChaosEveryAcknowledgedEventReachesEveryReaderOnce(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	c := startAgedChaos(t)
	hooks := harness.NewReceiverAt(t, c.net.Here().String(), nil)
	hook := c.nodes[0].Register(hooks, `"topics":["chaos.0","chaos.1"],"ordering":"ordered"`)
	load := c.startPublishers() // after it: a webhook is sent what comes from then on
	readers := harness.NewTally(t)
	vias := []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll}
	for i, via := range vias {
		readers.Follow(c.nodes, i, via, "chaos.*")
	}
	readers.Wander(c.nodes, 1, "chaos.*", vias, 50)
	readers.Wander(c.nodes, 2, "chaos.*", vias, 20) // with fewer, it would fall behind on a busy machine
	var register oracle.CompareAndSet
	stop := c.compareAndSet(&register)
	c.startWitness()
	load.WaitFor(100)
	c.run()
	c.nodes[0].WaitSplit(aged.Partitions << c.splits)
	stop()
	c.witness.WantBackup(c.chance.IntN(len(c.nodes)))
	c.witness.Finish()
	load.WaitFor(load.Acked.Load() + 100)
	published := load.Stop()
	t.Logf("%d faults, %d events published, slowest publish %v; %s", c.happened, harness.Total(published), load.Worst.Round(time.Millisecond), &c.witnessed)
	readers.Want(published)
	hooked := map[string]int{"chaos.0": published["chaos.0"], "chaos.1": published["chaos.1"]}
	hooks.WantAll(c.nodes[0], hook.ID, hooked, 2*c.happened*harness.Partitions*harness.SettledWindow, true)
	c.wantEqualHistories()
	c.witness.Undo()
	c.history.WantWhole(c.nodes, harness.NewReceiverAt(t, c.net.Here().String(), nil))
	if err := register.Check(c.stored(casTopic)); err != nil {
		t.Error(err)
	}
	for _, p := range c.nodes {
		if said := p.Stderr.String(); strings.Contains(said, "panic:") || strings.Contains(said, "DATA RACE") {
			t.Errorf("%s: log has a panic or a race", p.Name)
		}
	}
}

const chaosDiskMiB = 1024

// chaos is a lab in which things go wrong.
type chaos struct {
	*lab
	history  *aged.History // nil unless the cluster is aged
	chance   *rand.Rand
	story    *oracle.Timeline
	happened int
	splits   int
	mends    map[int]func()        // what goes wrong at a node now: how to mend it
	starved  map[int]chan struct{} // closed when the node gets its CPU again
	filtered map[int]bool          // nodes with firewall rules
	down     []atomic.Bool         // nodes that a fault has stopped

	seed      uint64
	witness   *witness.Witness
	witnessed witness.Counts
}

// newChaos returns nodes that are not started yet, each with a disk that can be filled.
func newChaos(t *testing.T, nodes int) *chaos {
	t.Helper()
	seed := uint64(1) // make chaos passes a new one
	if s := os.Getenv("PUSHD_SEED"); s != "" {
		var err error
		if seed, err = strconv.ParseUint(s, 10, 64); err != nil {
			t.Fatalf("PUSHD_SEED: %v", err)
		}
	}
	keys := filepath.Join(t.TempDir(), "keys.jsonl")
	if err := witness.WriteKeys(keys); err != nil {
		t.Fatal(err)
	}
	l := newLab(t, nodes, append(harness.OpenFlags, "--min-free-mib", "24", "--auth-keys-file", keys)...)
	for _, p := range l.nodes {
		p.Dir, p.Token, p.Args = disks.Small(t, chaosDiskMiB), witness.AdminKey, harness.Without(p.Args, []string{"--insecure-no-auth"})
		t.Cleanup(p.End)
	}
	c := &chaos{
		lab: l, seed: seed, chance: rand.New(rand.NewPCG(seed, 1)), story: oracle.NewTimeline(),
		mends: map[int]func(){}, starved: map[int]chan struct{}{}, filtered: map[int]bool{}, down: make([]atomic.Bool, nodes),
	}
	t.Cleanup(func() { c.tell(seed) })
	return c
}

// startAgedChaos runs three nodes on the data of the latest release.
func startAgedChaos(t *testing.T) *chaos {
	t.Helper()
	c := newChaos(t, 3)
	c.history = aged.UnpackRelease(t, aged.Releases[len(aged.Releases)-1], c.nodes) // its policies keep all of chaos.*
	harness.ServeAll(c.nodes)
	c.waitWhole()
	return c
}

func (c *chaos) startWitness() {
	c.witness = witness.Start(c.witnessOptions())
	c.t.Cleanup(c.witness.Stop)
}

func (c *chaos) witnessOptions() witness.Options {
	endpoint, err := net.Listen("tcp", c.net.Here().String()+":0")
	if err != nil {
		c.t.Fatal(err)
	}
	return witness.Options{
		Nodes: len(c.nodes), Seed: c.seed, Pause: 50 * time.Millisecond, Patience: harness.ReadyWithin, Wrong: c.wrong, Counts: &c.witnessed,
		Endpoint: endpoint, Long: harness.LongChaos(), Bursts: harness.LongChaos(),
		Node: func(i int) (string, bool) { return c.nodes[i].URL(""), !c.down[i].Load() },
	}
}

// wrong reports what an oracle says.
func (c *chaos) wrong(err error) {
	if err != nil {
		c.note("WRONG: %v", err)
		c.t.Error(err)
	}
}

// startPublishers has topics published to one by one, over WebSockets and by
// the batch, each at a steady pace.
func (c *chaos) startPublishers() *harness.Load {
	l := harness.NewLoad(c.t)
	pace := func(each time.Duration, send func([]client.Event) error) func([]client.Event) error {
		return func(list []client.Event) error {
			<-time.After(each)
			return send(list)
		}
	}
	const patience = 2 * time.Minute
	for i := range 3 {
		web := harness.NewPatientClient(c.t, c.nodes, i, patience)
		l.Publish(fmt.Sprint("chaos.", i), 1, pace(20*time.Millisecond, func(list []client.Event) error {
			_, err := web.PublishEvent(c.t.Context(), list[0], client.PublishOptions{})
			return err
		}))
		socket := harness.NewPatientClient(c.t, c.nodes, i, patience).Publisher()
		c.t.Cleanup(socket.Close)
		l.Publish(fmt.Sprint("chaos.ws", i), 1, pace(20*time.Millisecond, func(list []client.Event) error {
			_, err := socket.Publish(c.t.Context(), list[0])
			return err
		}))
		batch := harness.NewPatientClient(c.t, c.nodes, i, patience)
		l.Publish(fmt.Sprint("chaos.batch", i), 10, pace(200*time.Millisecond, func(list []client.Event) error {
			_, err := batch.PublishBatch(c.t.Context(), list)
			return err
		}))
	}
	return l
}

// run lets things go wrong, and mends them all at the end.
func (c *chaos) run() {
	c.t.Helper()
	if !harness.LongChaos() {
		splitAt := c.chance.IntN(len(slices.DeleteFunc(nemesis.Of(c), func(f nemesis.Fault) bool { return f.Slow })))
		for i, f := range nemesis.Of(c) {
			if f.Slow {
				continue
			}
			if c.happened == splitAt {
				c.split()
			}
			c.strike(f, i%len(c.nodes))
			<-time.After(700 * time.Millisecond)
			c.mendAll()
		}
		c.waitWhole()
		return
	}
	minutes, err := strconv.Atoi(os.Getenv("PUSHD_CHAOS_MINUTES"))
	if err != nil {
		minutes = 10
	}
	for quarter := range 4 {
		if quarter > 0 {
			c.split()
		}
		for end := time.Now().Add(time.Duration(minutes) * time.Minute / 4); time.Now().Before(end); {
			c.episode()
		}
	}
}

// split doubles the partitions, and returns while they divide.
func (c *chaos) split() {
	c.t.Helper()
	c.splits++
	c.nodes[0].BeginSplit(aged.Partitions << c.splits)
	c.note("split to %d partitions", aged.Partitions<<c.splits)
	<-time.After(time.Duration(200+c.chance.IntN(500)) * time.Millisecond)
}

// episode is one to four faults, one after the other or at once, for a while that
// is mostly short; then everything is mended, and at times waited for.
func (c *chaos) episode() {
	c.t.Helper()
	list := nemesis.Of(c)
	for range 1 + c.chance.IntN(4) {
		i := c.chance.IntN(len(c.nodes))
		if mend := c.mends[i]; mend != nil && c.chance.IntN(2) == 0 {
			mend()
			delete(c.mends, i)
		} else if mend == nil {
			c.strike(list[c.chance.IntN(len(list))], i)
		}
		longest := []int{50, 500, 2000, 8000}[c.chance.IntN(4)]
		<-time.After(time.Duration(c.chance.IntN(longest)) * time.Millisecond)
	}
	c.mendAll()
	if c.chance.IntN(3) == 0 {
		began := time.Now()
		c.waitWhole()
		c.note("whole after %v", time.Since(began).Round(time.Millisecond))
	}
}

func (c *chaos) strike(f nemesis.Fault, i int) {
	c.t.Helper()
	if f.Damage {
		i = len(c.nodes) - 1
	}
	if c.mends[i] != nil {
		return
	}
	c.note("%s: %s", c.nodes[i].Name, f.Name)
	c.happened++
	c.mends[i] = f.Strike(c, i, (i+1+c.chance.IntN(len(c.nodes)-1))%len(c.nodes))
	if c.happened%3 == 0 {
		c.witness.Backup(i, 500*time.Millisecond)
	}
}

// mendAll also starts what ended by itself, as a node does whose disk is damaged.
func (c *chaos) mendAll() {
	c.t.Helper()
	for i := range c.nodes {
		if mend := c.mends[i]; mend != nil {
			mend()
		}
	}
	clear(c.mends)
	c.Heal()
	for i := range c.nodes {
		c.Start(i)
	}
	c.note("mended")
}

func (c *chaos) note(format string, args ...any) { c.story.Note(format, args...) }

// tell says what happened if the test has failed, and keeps what the nodes have.
func (c *chaos) tell(seed uint64) {
	if !c.t.Failed() {
		return
	}
	kept, err := os.MkdirTemp("", "pushd-chaos-")
	for _, p := range c.nodes {
		err = errors.Join(err, os.CopyFS(filepath.Join(kept, p.Name), os.DirFS(p.Dir)))
	}
	c.t.Logf("PUSHD_SEED=%d; what happened:\n%s\nthe nodes' data is kept in %s (%v)", seed, c.story, kept, err)
}

// wantEqualHistories compares what each node says that there is.
func (c *chaos) wantEqualHistories() {
	c.t.Helper()
	c.nodes[0].WaitWhole(3)
	want := historyOf(c.nodes[0])
	for _, p := range c.nodes[1:] {
		if got := historyOf(p); !slices.Equal(got, want) {
			c.t.Errorf("%s has %d events that differ from the %d of %s", p.Name, len(got), len(want), c.nodes[0].Name)
		}
	}
}
