package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore/disk"
)

// sampledSyncs are those that fail in the gates: which sync of each kind of file.
var sampledSyncs = map[string]int{
	"wal/N.wal": 9, "part/p0000/N.seg": 1, "part/p0000/removed.tmp": 1, "raft/g00001/fetch/N.seg": 1,
}

// TestNoFailedSyncLosesAnEvent fails one sync on every node at once, restarts the nodes that exit, and later drops their
// page caches. PUSHD_SWEEP=full fails each sync of each kind of file in turn.
func TestNoFailedSyncLosesAnEvent(t *testing.T) {
	for _, nodes := range []int{3, 1} {
		syncs := sampledSyncs
		if sweepsInFull() {
			syncs = failSync(t, nodes, "", 0)
		}
		for _, kind := range slices.Sorted(maps.Keys(syncs)) {
			for nth := 1; nth <= syncs[kind]; nth++ {
				if !sweepsInFull() && (nth < syncs[kind] || nodes == 1 && strings.Contains(kind, "fetch")) {
					continue
				}
				t.Run(fmt.Sprintf("%d nodes, sync %d of %s", nodes, nth, strings.ReplaceAll(kind, "/", ":")), func(t *testing.T) {
					made := failSync(t, nodes, kind, nth)
					if !sweepsInFull() && made[kind] < nth { // the number of syncs varies a little between runs
						t.Errorf("no sync failed; there were %v", made)
					}
				})
			}
		}
	}
}

// syncHistory is the life of a cluster, in which each kind of file is synced.
type syncHistory struct {
	*sweptCluster
	caches []*pageCache
}

// failSync plays a history up to the failed sync. It returns the most syncs that a node has made of each kind of file.
func failSync(t *testing.T, nodes int, kind string, nth int) (syncs map[string]int) {
	syncs = map[string]int{}
	inSweptCluster(t, memoryTempDir(t), nodes, 1, func(c *sweptCluster) {
		h := newSyncHistory(c)
		for _, cache := range h.caches {
			cache.arm(kind, nth)
		}
		failed := 0
		for _, step := range []func(){h.publish, h.snapshot, h.expire, h.erase, h.transfer, h.split, h.restart} {
			step()
			if h.failures() > failed {
				failed = h.failures()
				h.reboot()
			}
			if failed == nodes || c.Failed() {
				break
			}
		}
		for _, cache := range h.caches {
			for kind, n := range cache.counts() {
				syncs[kind] = max(syncs[kind], n)
			}
		}
	})
	return syncs
}

func newSyncHistory(c *sweptCluster) syncHistory {
	h := syncHistory{sweptCluster: c}
	for i := range c.machines {
		h.caches = append(h.caches, newPageCache(c.T, c.dataOf(i)))
	}
	adjust := c.adjust
	c.adjust = func(cfg *Config) {
		adjust(cfg)
		cfg.Machine.Sync = h.caches[cfg.NodeName[1]-'1'].sync
	}
	c.wrapFS = func(i int, _ disk.FS) disk.FS { return h.caches[i] }
	c.awaitHealth()
	c.putPolicy(protocol.Policy{Pattern: shortTopic, MaxEvents: shortKept})
	c.makeWebhook()
	return h
}

func (h syncHistory) failures() (n int) {
	for _, cache := range h.caches {
		if cache.hasFailed() {
			n++
		}
	}
	return n
}

func (h syncHistory) publish() { h.publishRounds(5, simTopic, splitTopic(0)) }

func (h syncHistory) snapshot() {
	h.publishRounds(6, splitTopic(0), splitTopic(1), splitTopic(2))
	h.snapshotGroupsOnce()
	h.runFor(3 * time.Second)
}

// expire has retention remove whole segments, and compaction the rest.
func (h syncHistory) expire() {
	h.publishRounds(2*shortKept, shortTopic)
	h.runFor(20 * time.Second)
}

func (h syncHistory) erase() {
	var stored protocol.Published
	h.insist("publish", func(ctx context.Context, n *simNode) (err error) {
		stored, err = n.Broker.Publish(ctx, new(newEvent("secret", "secret")))
		return err
	})
	h.insist("erase", func(ctx context.Context, n *simNode) error {
		return n.Broker.EraseEvents(ctx, "secret", stored.Epoch, []uint64{stored.Offset})
	})
	h.runFor(2 * time.Minute)
}

// transfer keeps a node away until it needs a snapshot.
func (h syncHistory) transfer() {
	away := len(h.machines) - 1
	if away == 0 {
		return
	}
	h.reap()
	h.Stop(away)
	h.machines[away].state = machineLeaving
	h.publishRounds(40, splitTopic(0), splitTopic(1))
	h.snapshotGroupsOnce()
	h.machines[away].state = machineTaken
	h.awaitHealth()
}

func (h syncHistory) split() {
	h.insist("split", func(ctx context.Context, n *simNode) error {
		if n.Catalog.Current().SplitTo == 2 {
			return nil
		}
		_, err := n.Control.Split(ctx, protocol.SplitRequest{Partitions: 2})
		return err
	})
	h.runFor(time.Second)
	h.awaitHealth()
}

func (h syncHistory) restart() {
	h.stopAll()
	h.awaitHealth()
}

// reboot lets the nodes build on what the failed sync has left, and then loses their caches.
func (h syncHistory) reboot() {
	h.awaitHealth()
	h.publishRounds(1, splitTopic(0), splitTopic(1))
	h.snapshotGroupsOnce()
	h.runFor(2 * time.Second)
	h.stopAll()
	for _, cache := range h.caches {
		cache.drop()
		defer cache.spare()()
	}
	h.wantEveryEvent()
	h.wantOwners()
	for i, log := range h.logs {
		if strings.Contains(log.String(), "damaged") {
			h.Errorf("%s has found damage", h.name(i))
		}
	}
}
