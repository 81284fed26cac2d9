package raftstore

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// snapshotted returns a cluster whose leader has a snapshot of the entry "a", and the errors that its nodes log.
func snapshotted(t *testing.T) (*cluster, *testNode, <-chan string) {
	logged := make(chan string, 100)
	c := newCluster(t, 2, func(o *Options) {
		o.Log = slog.New(slog.NewTextHandler(writerFunc(func(b []byte) (int, error) {
			logged <- string(b)
			return len(b), nil
		}), &slog.HandlerOptions{Level: slog.LevelError}))
	})
	c.openAll(1)
	c.propose(1, "a")
	n := c.leader(1)
	c.snapshot(n.groups[1])
	return c, n, logged
}

func TestARestartedReplicaTakesASnapshotWithoutNewEntries(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, n, _ := snapshotted(t)
		c.stop(c.otherThan(n))
		for range 2 {
			c.stop(n.id)
			c.start(n.id)
			g := c.open(n.id, 1, nil)
			before := g.snapshots.newest()
			c.snapshot(g)
			if got := g.snapshots.newest(); got.ID == before.ID || got.Index != before.Index || !slices.Equal(n.machines[1].all(), []string{"a"}) {
				t.Errorf("got snapshot %s after %s and state %q, want a new one of the same state", got.ID, before.ID, n.machines[1].all())
			}
		}
	})
}

type illiterate struct{ *echo }

func (illiterate) Restore(io.Reader, string) error { return errors.New("unknown trailer") }

func TestASnapshotThatCannotBeRestoredIsLogged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, n, logged := snapshotted(t)
		c.stop(n.id)
		_, err := c.start(n.id).store.OpenGroup(1, illiterate{}, nil)
		if err == nil || len(logged) == 0 || !strings.Contains(<-logged, "unknown trailer") {
			t.Errorf("got %v, want the cause returned and logged", err)
		}
	})
}

func TestASnapshotThatCannotBeSentIsLogged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, n, logged := snapshotted(t)
		s := n.groups[1].snapshots
		if err := os.Truncate(filepath.Join(s.dir, s.newest().ID+stateSuffix), 0); err != nil {
			t.Fatal(err)
		}
		_, _, err := s.Open(s.newest().ID)
		if err == nil || len(logged) == 0 || !strings.Contains(<-logged, "fails its check") {
			t.Errorf("got %v, want the cause returned and logged", err)
		}
	})
}

// The tar of macOS adds a file ._NAME beside each file.
func TestOnlyAHiddenFileIsNotTakenForAManifest(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, n, _ := snapshotted(t)
		s := n.groups[1].snapshots
		for _, c := range []struct {
			prefix string
			want   error
		}{{"._", nil}, {"", ErrDamaged}} {
			err := os.WriteFile(filepath.Join(s.dir, c.prefix+s.newest().ID+manifestSuffix), []byte("\x00\x05\x16\x07"), 0o600)
			if err != nil {
				t.Fatal(err)
			}
			reopened, err := openSnapshots(s.fs, s.root, s.dir, nil)
			if !errors.Is(err, c.want) || err == nil && reopened.newest().ID != s.newest().ID {
				t.Errorf("with the prefix %q: got %v, want %v", c.prefix, err, c.want)
			}
		}
	})
}

// A tool that copies files may rename one. Ignoring it would remove the snapshot as an unfinished one.
func TestARenamedManifestIsRefusedAndKept(t *testing.T) {
	for _, name := range []struct{ prefix, suffix string }{{"", " (1)"}, {".", ""}} {
		t.Run(name.prefix+"ID"+name.suffix, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				_, n, _ := snapshotted(t)
				s := n.groups[1].snapshots
				id := s.newest().ID
				err := os.Rename(filepath.Join(s.dir, id+manifestSuffix), filepath.Join(s.dir, name.prefix+id+name.suffix+manifestSuffix))
				if err != nil {
					t.Fatal(err)
				}
				_, err = openSnapshots(s.fs, s.root, s.dir, nil)
				kept, _ := filepath.Glob(filepath.Join(s.dir, "*"+id+"*"))
				if !errors.Is(err, ErrDamaged) || len(kept) != 2 {
					t.Errorf("got %v and the files %q, want a refusal, the manifest and the state", err, kept)
				}
			})
		})
	}
}
