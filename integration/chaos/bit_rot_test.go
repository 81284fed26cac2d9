package chaos

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/internal/harness"
)

// rotClasses are the kinds of bytes that a node has on disk: which file, and
// where in it a bit is flipped. The log holds the mark of the round, and then
// its tail.
var rotClasses = []struct {
	name, glob string
	at         func(file []byte, mark string) int
}{
	{"log segment header", "wal/*.wal", func(b []byte, mark string) int { return min(20, find(b, mark)) }},
	{"log frame header", "wal/*.wal", func(b []byte, mark string) int {
		return bytes.LastIndex(b[:max(0, find(b, mark))], []byte("PFRM"))
	}},
	{"log record", "wal/*.wal", find},
	{"log tail", "wal/*.wal", func(b []byte, mark string) int { return find(b, mark+" tail") }},
	{"snapshot manifest", "raft/g*/*.snapshot", func(b []byte, _ string) int { return len(b) / 2 }},
	{"snapshot state", "raft/g*/*.state", func(b []byte, _ string) int { return len(b) / 2 }},
	{"event segment", "part/*/*.seg", func(b []byte, _ string) int { return find(b, "needle") }},
}

func find(file []byte, text string) int { return bytes.Index(file, []byte(text)) }

func TestAFlippedBitOnOneNodeIsRepairedFromTheOthers(t *testing.T) {
	t.Parallel()
	nodes := harness.NewNodes(t, 3)
	for _, p := range nodes {
		p.Config = &node.Config{SnapshotBytes: 1 << 20}
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	victim, others := nodes[2], nodes[:2]
	// So much that the partition has a snapshot, which is what a log is trimmed by.
	big := strings.Repeat("needle in a haystack ", 1_500)
	for i := range 42 {
		nodes[i%3].Store("big", big)
	}
	for _, class := range rotClasses { // one at a time: a frame of the log may take the replica whose file was hit, which is not looked at then
		mark := "mark of " + class.name
		others[0].Store("rot.before", mark)
		others[0].Store("rot.before", mark+" tail")
		others[0].WaitWhole(3) // two nodes are enough for a publish
		victim.Stop()
		path := flipBit(t, victim.Dir, class.glob, func(b []byte) int { return class.at(b, mark) })
		others[0].Store("rot.while", mark)
		victim.Start()
		others[1].Store("rot.after", mark)
		victim.WaitReady()
		others[0].WaitWhole(3)
		waitHistory(victim, historyOf(others[0]))
		if kept, _ := os.ReadDir(filepath.Join(victim.Dir, "quarantine")); len(kept) == 0 {
			t.Errorf("nothing was put aside for %s", path)
		}
		if log := victim.Stderr.String(); !strings.Contains(log, path) || !strings.Contains(log, "check this disk") {
			t.Errorf("the log does not say that %s was damaged:\n%s", path, log)
		}
	}
}

// flipBit flips a bit, in place, of the first file that matches and has a place to flip.
func flipBit(t *testing.T, dir, glob string, at func([]byte) int) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, glob))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		i := at(b)
		if i < 0 {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := f.WriteAt([]byte{b[i] ^ 4}, int64(i)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	t.Fatalf("no file %s in %s has such a place", glob, dir)
	return ""
}

// historyOf is every event that the node gives, in order within its topic.
func historyOf(p *harness.Process) (all []string) {
	p.T.Helper()
	for _, e := range p.Everything("**") {
		all = append(all, fmt.Sprint(e.Topic, " ", e.Offset, " ", e.Epoch, " ", len(e.Data), " ", crc32.ChecksumIEEE(e.Data)))
	}
	slices.Sort(all)
	return all
}

// waitHistory waits until the node gives the same events as another one did.
func waitHistory(p *harness.Process, want []string) {
	p.T.Helper()
	p.Wait("the same history as the others have", func() error {
		if got := historyOf(p); !slices.Equal(got, want) {
			return fmt.Errorf("%d events that differ from the others' %d", len(got), len(want))
		}
		return nil
	})
}

func TestTheOnlyNodeRefusesToStartOnRot(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	for range 5 {
		node.Store("needles", "needle")
	}
	node.Stop()
	path := flipBit(t, node.Dir, "wal/*.wal", func(b []byte) int { return find(b, "needle") })
	node.Start()
	node.WantExit(path, "only node", "backup")
}
