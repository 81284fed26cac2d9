package simulation

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const (
	removalSteps = 5
	frailNode    = 1 // whose files are damaged
	crampedNode  = 2 // whose disk has room for its replicas once
	edgeNode     = 3
	edgeForgets  = 30 * time.Second // after an erasure
)

// TestRemovalsSurviveWhatHappens plays random histories on three nodes and an edge node. Events are erased, deleted,
// replaced and expire, beside outages, damage, transfers, splits, restarts and a backup, and while they await a
// retry or have dead letters. [removalModel] says what must hold. PUSHD_SEED is the first seed, and PUSHD_REMOVAL_SEEDS their number.
func TestRemovalsSurviveWhatHappens(t *testing.T) {
	processors := runtime.GOMAXPROCS(1) // virtual time advances faster without idle threads
	defer runtime.GOMAXPROCS(processors)
	first := number("PUSHD_SEED", 1)
	for seed := first; seed < first+number("PUSHD_REMOVAL_SEEDS", 1); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			t.Setenv("TMPDIR", memoryDir())
			endpoints := &removalEndpoints{rejected: map[string]bool{}, requests: map[string]int{}}
			withAdjustedArchive(t, simFounders, 1+seed%2, endpoints.install, func(a *archive) {
				a.chance, a.frail = newChance(uint64(seed), 1), frailNode
				h := removalHistory{newRemovalModel(a, newChance(uint64(seed), 2))}
				h.play(endpoints)
			})
		})
	}
}

// addEdge starts an edge node, which keeps a feed of the chats until the returned function is called.
func (a *archive) addEdge() (unsubscribe func()) {
	a.machines, a.disks, a.edges = append(a.machines, simMachine{}), append(a.disks, &archiveDisk{}), true
	a.addFourthNode(a.T)
	sub, err := a.apiAt(host(edgeNode)+":7340").Subscribe(a.Context(), client.SubscribeOptions{Topics: []string{"chat.*"}})
	if err != nil {
		a.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for range sub.All(a.Context()) {
		}
	})
	return func() {
		sub.Close()
		reading.Wait()
	}
}

type removalHistory struct{ *removalModel }

func (h removalHistory) play(endpoints *removalEndpoints) {
	defer h.addEdge()()
	defer h.addRecipients()()
	waits := newRemovalWaits(h.removalModel, endpoints)
	letters := newRemovalLetters(h.removalModel)
	h.disks[crampedNode].size.Store(roomForOneCopy)
	h.change()
	backupAt, orphanAt := h.chance.IntN(removalSteps), 1+h.chance.IntN(removalSteps)
	for step := range removalSteps {
		endWaits := waits.begin(step)
		oneOf(h.chance, h.strike, h.strike, h.strike, h.stayAway, h.split, h.damageABlank)()
		h.awaitWhole()
		endWaits()
		for node := range simFounders {
			h.wantReads(node)
		}
		time.Sleep(time.Until(h.lastErasure.Add(edgeForgets)))
		h.wantReads(edgeNode)
		letters.wantExact(h.chance.IntN(len(h.machines)))
		if step == orphanAt {
			letters.deleteFirstWebhook()
		}
		if step == backupAt {
			h.wantBackup(h.chance.IntN(len(h.machines)))
		}
		if h.Failed() {
			return
		}
	}
	h.wantDeliveries()
	h.disks[crampedNode].size.Add(mib) // erasing the log needs a segment and this much, which does not scale with segments
	h.wantFilesErased()
	waits.wantNoCopies()
	h.restartAll(h.Crash)
	h.awaitWhole()
	for node := range h.machines {
		h.wantReads(node)
		letters.wantExact(node)
	}
}

func (h removalHistory) awaitWhole() {
	h.within(5*time.Minute, "every replica caught up", func() bool {
		time.Sleep(time.Second)
		return h.whole() && !h.node(0).Catalog.Current().SplitUnfinished() && h.allVote()
	})
}

// strike makes changes during a fault of a storage node.
func (h removalHistory) strike() {
	f, node := oneOf(h.chance, nemesis.Of(struct{ nemesis.Cluster }{h.sim})...), h.chance.IntN(simFounders)
	if f.Damage {
		node, h.damaged = frailNode, true
	}
	var changing sync.WaitGroup
	changing.Go(h.change)
	h.sim.strike(f, node, false)
	changing.Wait()
	copied := filepath.Join(h.dir, "copy") // that of [sim.Copy] belongs to no running node
	h.wrong(os.RemoveAll(copied))
}

// stayAway has a node miss changes, and a deletion that rewrites every segment of the archive.
func (h removalHistory) stayAway() {
	h.Note("%s stays away", h.name(crampedNode))
	h.Crash(crampedNode)
	h.change()
	h.missDeletion(roomForOneCopy, crampedNode)
	h.deleted = nil
	h.Start(crampedNode)
}

func (h removalHistory) split() {
	h.disks[crampedNode].size.Store(0) // a split needs room for a second copy
	time.Sleep(time.Second)
	_, err := h.node(0).Control.Split(h.Context(), protocol.SplitRequest{Partitions: min(4, 2*h.partitions)})
	h.Note("a split: %v", err)
	if err == nil {
		h.partitions = min(4, 2*h.partitions)
	}
	h.change()
	h.awaitWhole()
	h.disks[crampedNode].size.Store(roomForOneCopy)
}

// damageABlank damages an erased record on one node, while restarts keep the others from rewriting theirs.
func (h removalHistory) damageABlank() {
	e := h.publish(h.chat())
	h.erase(e)
	h.Note("the record of %s is damaged", e.marker())
	time.Sleep(40 * time.Second)
	h.snapshotAll()
	for _, other := range []int{0, crampedNode} {
		h.Stop(other)
		h.Start(other)
		h.awaitWhole()
	}
	time.Sleep(time.Until(h.lastErasure.Add(75 * time.Second)))
	h.damaged = true
	paths := filesWith(filepath.Join(h.dataOf(frailNode), "part"), e.id())
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return filepath.Ext(path) != ".seg" }) {
		h.wrong(overwriteText(path, e.id()))
	}
}

// overwriteText changes the first byte of a text in a file, unless the file is gone.
func overwriteText(path, text string) error {
	content, _ := os.ReadFile(path)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt([]byte{'?'}, int64(bytes.Index(content, []byte(text))))
	return err
}

// An erasure takes no position, so the node has every event when it returns.
func TestANodeThatMissedOnlyAnErasureServesNoErasedEvent(t *testing.T) {
	withArchive(t, simFounders, 1, func(a *archive) {
		m := newRemovalModel(a, a.chance)
		e := m.publish(m.chat())
		a.snapshotAll()
		a.Stop(crampedNode)
		m.eraseOnly(e)
		time.Sleep(15 * time.Minute) // until the others have dropped the log
		a.Start(crampedNode)
		for range 100 {
			time.Sleep(50 * time.Millisecond)
			if _, page := a.getAt(crampedNode, "/v1/events?topic=chat.*&after=earliest"); bytes.Contains(page, []byte(e.marker())) {
				a.Fatalf("got %s", page)
			}
		}
		a.within(time.Minute, "a vote for every node", a.allVote)
		m.wantReads(crampedNode)
	})
}
