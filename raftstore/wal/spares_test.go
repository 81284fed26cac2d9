package wal

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// turnOver logs about eight segments for group 1, and frees them at once.
func turnOver(t *testing.T, w *Log) {
	t.Helper()
	l := joined(w, 1)
	for range 8 * 4 {
		err := store(l, command(l.Last()+1, 1, strings.Repeat("x", MinSegmentBytes/5)))
		if err != nil {
			t.Fatal(err)
		}
	}
	l.Snapshotted(l.Last())
	writeFrame(w, false)
	synctest.Wait()
}

func countFiles(fsys *memdisk.FS, suffix string) (n int) {
	for _, name := range fsys.Files() {
		if strings.HasSuffix(name, suffix) {
			n++
		}
	}
	return n
}

func TestSegmentsThatAreFreedTogetherAreAllReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openTestWAL(t, memdisk.New())
		defer w.Close()
		turnOver(t, w)
		turnOver(t, w)
		for range 3 {
			turnOver(t, w)
			if !w.current().recycled {
				t.Errorf("segment %d is a new file, want a recycled one", w.current().number)
			}
		}
	})
}

func TestAnIdleLogGivesUpItsSparesBeforeTheDiskIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total, minimum = 100 << 20, 10 << 20
		fsys := memdisk.New()
		w := openTestWAL(t, fsys)
		defer w.Close()
		turnOver(t, w)
		for _, step := range []struct {
			free int64
			many bool
		}{{5 * minimum, true}, {4 * minimum, false}} {
			fsys.SetSpace(step.free, total)
			time.Sleep(time.Minute)
			if got := countFiles(fsys, freeSuffix); got > fewSpares != step.many {
				t.Errorf("%d bytes free: got %d spares, want more than %d: %t", step.free, got, fewSpares, step.many)
			}
		}
	})
}
