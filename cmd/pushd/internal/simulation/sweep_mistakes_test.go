package simulation

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
)

// sampledMistakes are those of the gates.
var sampledMistakes = []string{
	"unreadable wal.newest", "moved oldest wal/N.wal", "moved oldest part/p0000/N.seg", "moved raft/g00001/N.snapshot", "surplus of every kind",
}

// TestNoMistakeOnAllNodesLosesAnEvent applies one mistake to the data directories of all stopped nodes, starts and stops
// them, and undoes it. PUSHD_SWEEP=full tries every mistake with every kind of file.
func TestNoMistakeOnAllNodesLosesAnEvent(t *testing.T) {
	dropPrivileges(t)
	for _, nodes := range []int{3, 1} {
		aged := ageDirectories(t, nodes)
		tried := 0
		for _, m := range aged.mistakes(t) {
			if sweepsInFull() || slices.Contains(sampledMistakes, m.name) {
				tried++
				t.Run(fmt.Sprintf("%d nodes, %s", nodes, strings.ReplaceAll(m.name, "/", ":")), func(t *testing.T) { aged.try(t, m) })
			}
		}
		if tried < len(sampledMistakes) {
			t.Errorf("tried %d mistakes on %d nodes, want all of %q", tried, nodes, sampledMistakes)
		}
	}
}

// dropPrivileges makes permissions apply to a test that runs as root. No other test may run meanwhile.
func dropPrivileges(t *testing.T) {
	if os.Geteuid() != 0 {
		return
	}
	const nobody = 65534
	mustSucceed(t, syscall.Seteuid(nobody))
	t.Cleanup(func() { mustSucceed(t, syscall.Seteuid(0)) })
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// agedDirectories are the data directories of a stopped cluster, and an older copy of them.
type agedDirectories struct {
	nodes      int
	now, older string
	events     []oracle.Event
	serial     int
}

// agedTopics are two lasting topics of each partition, and one whose segments retention removes.
var agedTopics = []string{splitTopic(0), splitTopic(1), splitTopic(2), splitTopic(3), shortTopic}

func ageDirectories(t *testing.T, nodes int) *agedDirectories {
	a := &agedDirectories{nodes: nodes, now: memoryTempDir(t), older: memoryTempDir(t)}
	inSweptCluster(t, a.now, nodes, 2, func(c *sweptCluster) {
		c.awaitHealth()
		c.putPolicy(protocol.Policy{Pattern: shortTopic, MaxEvents: shortKept})
		c.publishRounds(80, shortTopic)
		c.publishRounds(30, agedTopics...)
		c.snapshotAll()
		c.stopAll()
		copyMissing(c.T, a.now, a.older)
		c.awaitHealth()
		c.publishRounds(200, shortTopic)
		c.publishRounds(100, agedTopics...)
		c.runFor(time.Minute)
		c.snapshotAll()
		c.publishRounds(10, agedTopics...)
		for _, events := range c.readAll(0) {
			a.events = append(a.events, events...)
		}
		a.serial = c.serial
		c.stopAll()
	})
	return a
}

// copyMissing copies the files and directories that the target lacks, and returns their new paths.
func copyMissing(t *testing.T, from, to string) (added []string) {
	mustSucceed(t, filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		target := to + strings.TrimPrefix(path, from)
		_, missing := os.Lstat(target)
		if err != nil || missing == nil {
			return err
		}
		added = append(added, target)
		if entry.IsDir() {
			return os.Mkdir(target, 0o700)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, content, 0o600)
	}))
	return added
}

// filesByKind lists the files and directories of a data directory, oldest first.
func filesByKind(t *testing.T, dir string) map[string][]string {
	kinds := map[string][]string{}
	mustSucceed(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		kinds[fileKind(dir, path)] = append(kinds[fileKind(dir, path)], path)
		return err
	}))
	return kinds
}

// mistake changes one data directory, of which older is an older copy. It returns the paths that it has touched.
type mistake struct {
	name  string
	apply func(t *testing.T, dir, older string) (touched []string, undo func())
}

func (m mistake) onlyDeniesAccess() bool {
	return strings.HasPrefix(m.name, "unreadable ") || strings.HasPrefix(m.name, "read-only ")
}

func (a *agedDirectories) mistakes(t *testing.T) []mistake {
	list := []mistake{{"surplus of every kind", addSurplus("")}}
	kinds := filesByKind(t, filepath.Join(a.now, "n1-0"))
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		ranks := []string{""}
		if len(kinds[kind]) > 1 {
			ranks = []string{"oldest ", "middle ", "second newest ", "newest "}
		}
		for _, rank := range ranks {
			list = append(list, mistake{"unreadable " + rank + kind, onFile(kind, rank, changeMode(0))})
			if kind != "." { // that would be a new node
				list = append(list, mistake{"moved " + rank + kind, onFile(kind, rank, moveAway)})
			}
		}
		info, err := os.Stat(kinds[kind][0])
		mustSucceed(t, err)
		if info.IsDir() {
			list = append(list, mistake{"read-only " + kind, onFile(kind, "", changeMode(0o500))})
		} else if strings.Contains(kind, "/N") {
			list = append(list, mistake{"surplus " + kind, addSurplus(kind)})
		}
	}
	return list
}

func onFile(kind, rank string, change func(t *testing.T, path string) (undo func())) func(*testing.T, string, string) ([]string, func()) {
	return func(t *testing.T, dir, _ string) ([]string, func()) {
		files := filesByKind(t, dir)[kind]
		if len(files) == 0 {
			return nil, func() {}
		}
		at := map[string]int{"middle ": len(files) / 2, "second newest ": max(0, len(files)-2), "newest ": len(files) - 1}[rank]
		return files[at : at+1], change(t, files[at])
	}
}

func changeMode(mode fs.FileMode) func(*testing.T, string) func() {
	return func(t *testing.T, path string) func() {
		mustSucceed(t, os.Chmod(path, mode))
		return func() { _ = os.Chmod(path, 0o700) } // the node may have replaced or removed the file
	}
}

// moveAway's undo leaves the files that the node has made again.
func moveAway(t *testing.T, path string) func() {
	away := filepath.Join(memoryTempDir(t), "away")
	mustSucceed(t, os.Rename(path, away))
	return func() { copyMissing(t, away, path) }
}

// addSurplus adds the files that only the older copy has, as rsync without --delete leaves them. "" adds every kind.
func addSurplus(only string) func(*testing.T, string, string) ([]string, func()) {
	return func(t *testing.T, dir, older string) (added []string, undo func()) {
		for kind, files := range filesByKind(t, older) {
			for _, path := range files {
				if kind == only || only == "" && kind == "." {
					added = append(added, copyMissing(t, path, dir+strings.TrimPrefix(path, older))...)
				}
			}
		}
		return added, func() {
			for _, path := range added {
				mustSucceed(t, os.RemoveAll(path))
			}
		}
	}
}

func (a *agedDirectories) try(t *testing.T, m mistake) {
	dir := memoryTempDir(t)
	copyMissing(t, a.now, dir)
	inSweptCluster(t, dir, a.nodes, 2, func(c *sweptCluster) {
		a.resume(c)
		touched, undos := make([][]string, a.nodes), make([]func(), a.nodes)
		for i := range a.nodes {
			touched[i], undos[i] = m.apply(c.T, c.dataOf(i), filepath.Join(a.older, c.name(i)))
		}
		harmless := c.runOnce()
		for i, undo := range undos {
			undo()
			named := func(path string) bool { return strings.Contains(c.logs[i].String(), path) }
			if !harmless && c.isStruck(i) && !slices.ContainsFunc(touched[i], named) {
				c.Errorf("%s did not serve, and named none of %q", c.name(i), touched[i])
			}
			if m.onlyDeniesAccess() && strings.Contains(c.logs[i].String(), "damaged") {
				c.Errorf("%s took a denied access for damage, and would replace intact replicas", c.name(i))
			}
		}
		c.wantEveryEvent()
		c.publishRounds(30, agedTopics...) // so that the log moves on from what the mistake has left
		c.stopAll()
		c.wantEveryEvent()
	})
}

// resume continues the aged cluster's time and ledger.
func (a *agedDirectories) resume(c *sweptCluster) {
	time.Sleep(30 * time.Minute)
	c.serial = a.serial
	for _, e := range a.events {
		c.wrong(c.ledger.Acknowledged(e))
	}
}

// runOnce starts the nodes, offers them events for a while, and stops them. It reports whether all of them served.
func (c *sweptCluster) runOnce() (served bool) {
	for i := range c.machines {
		c.tryStart(i)
	}
	time.Sleep(40 * time.Second) // a node that is alone waits for the others' clocks
	c.reap()
	for range 20 {
		for _, topic := range agedTopics {
			_ = c.attempt(c.newPublish(topic)) // only what is acknowledged counts
			c.reap()
		}
	}
	served = len(c.up()) == len(c.machines)
	for _, i := range c.up() {
		served = served && c.node(i).CheckReady() == nil
	}
	c.stopAll()
	return served
}

// isStruck reports whether a node has had trouble with its own files. Replicas differ a little, so a mistake can be
// harmless on one node, which then only lacks its peers.
func (c *sweptCluster) isStruck(i int) bool {
	complains := func(log *nodeLog) bool {
		return strings.Contains(log.String(), "exit:") || strings.Contains(log.String(), "damaged")
	}
	return complains(c.logs[i]) || !slices.ContainsFunc(c.logs, complains)
}
