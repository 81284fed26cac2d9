package raftstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// TestABitFlippedAnywhereOnAReplicaIsRepairedByItsPeers flips one bit of a stopped node in each class of bytes that it
// has on disk.
func TestABitFlippedAnywhereOnAReplicaIsRepairedByItsPeers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		c.openAll(2)
		for i := range 40 {
			c.propose(1, fmt.Sprint("a", i))
			c.propose(2, fmt.Sprint("b", i))
		}
		c.snapshot(c.nodes["node-3"].groups[1])
		rng := rand.New(rand.NewPCG(3, 4))
		n := 40
		for round, class := range []string{".wal head", ".wal frame", ".wal", ".snapshot", ".state", ".wal", ".wal head"} {
			c.stop("node-3")
			flipClass(t, c.disk("node-3"), class, rng)
			c.propose(1, fmt.Sprint("while it was down ", round))
			n++
			c.start("node-3")
			for _, g := range []uint16{1, 2} {
				c.open("node-3", g, c.ids())
				c.heal(g, "node-3")
			}
			c.propose(1, fmt.Sprint("after ", round))
			n++
			for _, id := range c.ids() {
				c.nodes[id].machines[1].wait(t, n)
				if got, want := c.nodes[id].machines[1].all(), c.nodes["node-1"].machines[1].all(); !slices.Equal(got, want) {
					t.Fatalf("%s: %s has %d entries that differ from the %d of node-1", class, id, len(got), len(want))
				}
				c.nodes[id].machines[2].wait(t, 40)
			}
			c.snapshot(c.nodes["node-3"].groups[1])
		}
	})
}

func flipClass(t *testing.T, disk *memdisk.FS, class string, rng *rand.Rand) {
	t.Helper()
	suffix, part, _ := strings.Cut(class, " ")
	for _, name := range disk.Files() {
		if !strings.HasSuffix(name, suffix) || strings.Contains(name, quarantineDir) {
			continue
		}
		data := disk.Bytes(name)
		lo, hi := 0, len(data)
		switch part { // a segment's header has 40 bytes, a frame's 24
		case "head":
			hi = 36
		case "frame":
			lo, hi = 40, 60
		default:
			if suffix == ".wal" {
				lo, hi = 40, 3000
			}
		}
		data[lo+rng.IntN(hi-lo)] ^= 1 << rng.IntN(8)
		return
	}
	t.Fatalf("no file of class %s", class)
}

// heal does what a node does for a rebuilt replica, until it has a vote.
func (c *cluster) heal(group uint16, node string) {
	c.t.Helper()
	ctx := c.bounded()
	for {
		lead := c.leader(group)
		g := lead.groups[group]
		if _, err := g.Retire(ctx); err != nil {
			c.t.Logf("retire: %v", err)
		}
		id := c.nodes[node].groups[group].transport.id()
		at := slices.IndexFunc(g.Replicas(), func(r Replica) bool { return r.ID == id })
		switch {
		case at < 0:
			if _, old := g.member(node); !old {
				_ = g.AddLearner(ctx, node)
			}
		case !g.Replicas()[at].Voter:
			_ = g.Promote(ctx, node)
		default:
			return
		}
		select {
		case <-g.Changes():
		case <-time.After(10 * time.Millisecond): // a refused change signals nothing
		case <-ctx.Done():
			c.t.Fatalf("%s does not get its vote back: %v", node, g.Replicas())
		}
	}
}

func TestAGroupThatIsDamagedWhileItRunsBeginsAnew(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		for i := range 20 {
			c.propose(1, fmt.Sprint(i))
		}
		lead := c.leader(1)
		lead.groups[1].Quarantine(ErrDamaged)
		if err := lead.groups[1].Quarantined(); !errors.Is(err, ErrDamaged) {
			t.Fatalf("Quarantined() = %v", err)
		}
		if _, err := lead.groups[1].Propose(t.Context(), []byte("x")); !errors.Is(err, ErrClosed) {
			t.Errorf("Propose to it: %v, want ErrClosed", err)
		}
		old := lead.groups[1]
		delete(lead.groups, 1)
		c.propose(1, "without it")
		if err := lead.store.Reset(old); err != nil {
			t.Fatal(err)
		}
		c.open(lead.id, 1, c.ids())
		c.heal(1, lead.id)
		lead.machines[1].wait(t, 21)
		if lead.store.Rebuilt(1) == nil {
			t.Error("Rebuilt does not say why")
		}
	})
}

func TestAnEntryThatIsDamagedBeforeItsGroupOpensIsRepaired(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		c.openAll(1)
		for i := range 30 {
			c.propose(1, fmt.Sprintf("rots-%d-", i))
		}
		c.nodes["node-3"].machines[1].wait(t, 30)
		c.stop("node-3")
		n := c.start("node-3") // which finds its log intact
		if !c.disk("node-3").Flip("rots-15-") {
			t.Fatal("the entry is in no file")
		}
		c.open("node-3", 1, c.ids())
		if err := n.store.Rebuilt(1); !errors.Is(err, ErrDamaged) {
			t.Errorf("Rebuilt() = %v, want the damage", err)
		}
		c.heal(1, "node-3")
		n.machines[1].wait(t, 30)
	})
}

func TestTheOnlyReplicaIsRefusedWhenItIsDamaged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		fsys := memdisk.New()
		alone := errors.New("alone")
		var rebuild func(error) error
		c := newCluster(t, 0, func(o *Options) { o.FS, o.Rebuild = fsys, rebuild })
		c.nodes["node-1"] = &testNode{id: "node-1", dir: "d"}
		c.start("node-1")
		c.openAll(1)
		for i := range 30 {
			c.propose(1, fmt.Sprintf("rots-%d-", i))
		}
		c.stop("node-1")
		if !fsys.Flip("rots-15-") {
			t.Fatal("the entry is in no file")
		}
		for _, rebuild = range []func(error) error{nil, func(error) error { return alone }} {
			_, err := c.tryStart("node-1")
			if rebuild == nil && !errors.Is(err, ErrDamaged) || rebuild != nil && !errors.Is(err, alone) {
				t.Errorf("Open: %v, want a refusal", err)
			}
		}
	})
}
