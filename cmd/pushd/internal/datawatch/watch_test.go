package datawatch

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

// steps change the files of a node whose directory is "data", which the link "link" also leads to. The watch looks
// once or twice between two steps.
type steps []func() error

func remove(path string) func() error { return func() error { return os.RemoveAll(path) } }

func rename(from, to string) func() error { return func() error { return os.Rename(from, to) } }

func link(target, path string) func() error { return func() error { return os.Symlink(target, path) } }

func write(path string) func() error { return func() error { return os.WriteFile(path, nil, 0o600) } }

func copyDir(from, to string) func() error {
	return func() error { return os.CopyFS(to, os.DirFS(from)) }
}

func together(all ...func() error) func() error {
	return func() (err error) {
		for _, step := range all {
			err = errors.Join(err, step())
		}
		return err
	}
}

func pause() error { return nil }

// watchThrough returns what a watch of path reports during the steps, or within two seconds of the last.
func watchThrough(t *testing.T, path string, changes steps) (lost string) {
	t.Chdir(t.TempDir())
	for _, file := range []string{"node.json", "LOCK", "peers.json", "wal/0000000000000001.wal", "wal/0000000000000002.wal", "part/0/events"} {
		testfile.Save(t, "home/data/"+file, "")
	}
	if err := errors.Join(os.MkdirAll("home/data/raft/0", 0o700), os.Symlink("data", "home/link"), os.Chdir("home")); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		w := New(path)
		defer w.Close()
		ctx, cancel := context.WithCancel(t.Context())
		found := make(chan string, 1)
		go func() { found <- w.Wait(ctx) }()
		for i, change := range changes {
			time.Sleep(lookPeriod + lookPeriod/2 + time.Millisecond)
			if err := change(); err != nil {
				t.Errorf("step %d: %v", i, err)
			}
		}
		time.Sleep(2 * time.Second)
		cancel()
		lost = <-found
	})
	return lost
}

func TestDataThatTheNextStartWouldNotFindIsLost(t *testing.T) {
	for name, c := range map[string]struct {
		path    string
		changes steps
		want    string
	}{
		"deleted":               {"data", steps{remove("data")}, "data"},
		"moved":                 {"data", steps{rename("data", "old")}, "data"},
		"created again":         {"data", steps{copyDir("data", "copy"), together(remove("data"), copyDir("copy", "data"))}, "data"},
		"replaced by a file":    {"data", steps{together(remove("data"), write("data"))}, "data"},
		"behind a link":         {"link", steps{remove("data")}, "link"},
		"linked to a copy":      {"link", steps{copyDir("data", "copy"), together(remove("link"), link("copy", "link"))}, "link"},
		"the identity":          {"data", steps{remove("data/node.json")}, "data/node.json"},
		"the log":               {"data", steps{remove("data/wal")}, "data/wal"},
		"the log's segments":    {"data", steps{together(remove("data/wal/0000000000000001.wal"), remove("data/wal/0000000000000002.wal"))}, "data/wal/0000000000000002.wal"},
		"a new segment":         {"data", steps{write("data/wal/0000000000000003.wal"), remove("data/wal/0000000000000003.wal")}, "data/wal/0000000000000003.wal"},
		"beside a copy":         {"data", steps{write("data/wal/copy.wal"), remove("data/wal/0000000000000002.wal")}, "data/wal/0000000000000002.wal"},
		"a restored segment":    {"data", steps{write("backup"), rename("backup", "data/wal/0000000000000002.wal")}, "data/wal/0000000000000002.wal"},
		"the events":            {"data", steps{remove("data/part")}, "data/part"},
		"the snapshots, if any": {"data", steps{write("data/raft/0/snapshot"), remove("data/raft")}, "data/raft"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := watchThrough(t, c.path, c.changes); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestHarmlessChangesLoseNothing(t *testing.T) {
	away, back := rename("data", "away"), rename("away", "data")
	for name, c := range map[string]struct {
		path    string
		changes steps
	}{
		"a link":                    {"link", nil},
		"a link created again":      {"link", steps{remove("link"), link("./data", "link")}},
		"moved and linked":          {"data", steps{rename("data", "moved"), link("moved", "data")}},
		"the log moved and linked":  {"data", steps{rename("data/wal", "wal"), link("../wal", "data/wal")}},
		"a renamed parent":          {"data", steps{rename("../home", "../house")}},
		"briefly away, three times": {"data", steps{away, back, away, back, away, back}},
		"a lasting error":           {"link", steps{together(remove("link"), link("link", "link")), pause, pause}},
		"a saved identity":          {"data", steps{write("data/node.json.tmp"), rename("data/node.json.tmp", "data/node.json")}},
		"files without events":      {"data", steps{remove("data/LOCK"), remove("data/peers.json")}},
		"empty directories":         {"data", steps{remove("data/raft")}},
		"a copy of a segment":       {"data", steps{write("data/wal/copy.wal"), remove("data/wal/copy.wal")}},
		"a copy with a short name":  {"data", steps{write("data/wal/bad.wal"), remove("data/wal/bad.wal")}},
		"a replica that moved away": {"data", steps{remove("data/part/0")}},
		"recycled segments":         {"data", steps{together(rename("data/wal/0000000000000001.wal", "data/wal/0000000000000003.wal"), rename("data/wal/0000000000000002.wal", "data/wal/0000000000000002.free"))}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := watchThrough(t, c.path, c.changes); got != "" {
				t.Errorf("got %q, want nothing", got)
			}
		})
	}
}

func TestALogOnAnotherFileSystemIsNotLost(t *testing.T) {
	dir := t.TempDir()
	testfile.Save(t, dir+"/node.json", "")
	w := New(dir)
	defer w.Close()
	if got := w.Look(); got != "" {
		t.Errorf("got %q, want nothing", got)
	}
}
