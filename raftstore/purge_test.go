package raftstore

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestErasureRemovesOnlyEarlierQuarantinedFilesAfterTheirTime(t *testing.T) {
	s := &Store{opts: Options{Dir: t.TempDir()}.withDefaults()}
	before := time.Now().Add(-time.Second)
	path, err := s.quarantined("1.wal")
	if err := errors.Join(err, os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	after := time.Now()
	for i, step := range []struct {
		erased, now time.Time
		done, kept  bool
	}{{before, after.Add(time.Hour), true, true}, {after, after, false, true}, {after, after.Add(quarantineKeep), true, false}} {
		p := purger{store: s, quarantine: step.erased}
		done := p.clearQuarantine(step.now)
		if _, err := os.Stat(path); done != step.done || (err == nil) != step.kept {
			t.Errorf("step %d: got done %v and %v, want done %v and kept %v", i, done, err, step.done, step.kept)
		}
	}
}

type deleter struct{ *echo }

func (deleter) FreesSpace(command []byte) bool { return string(command) == "delete" }

func TestAFullDiskAcceptsOnlyCommandsThatFreeSpace(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := memoryCluster(t)
		s := c.nodes["node-1"].store
		for _, step := range []struct {
			freeMiB int64
			command string
			want    error
		}{{2, "delete", nil}, {2, "publish", ErrDiskFull}, {0, "delete", ErrDiskFull}} {
			setSpace(c, "node-1", step.freeMiB)
			s.disk.Measure(time.Now())
			g := &Group{store: s, machine: &machine{sm: deleter{}}}
			err := g.admit([]byte(step.command))
			if !errors.Is(err, step.want) {
				t.Errorf("%s with %d MiB: got %v, want %v", step.command, step.freeMiB, err, step.want)
			}
		}
	})
}
