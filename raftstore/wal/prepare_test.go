package wal

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// crampedFS has no room for new files whose names begin with a prefix, while full is set.
type crampedFS struct {
	*memdisk.FS
	prefix   string
	err      error // nil means ENOSPC
	full     atomic.Bool
	replaced atomic.Bool // a segment's name was given to a second file
}

func (c *crampedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if c.full.Load() && strings.HasPrefix(filepath.Base(name), c.prefix) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: cmp.Or(c.err, error(syscall.ENOSPC))}
	}
	return c.FS.OpenFile(name, flag, perm)
}

func (c *crampedFS) Rename(from, to string) error {
	if IsSegmentName(filepath.Base(to)) && c.Bytes(to) != nil {
		c.replaced.Store(true)
	}
	return c.FS.Rename(from, to)
}

// storeUpTo stores entries of a tenth of a segment each.
func storeUpTo(t *testing.T, l *GroupLog, from, last uint64) {
	t.Helper()
	for i := from; i <= last; i++ {
		err := store(l, command(i, 1, strings.Repeat("x", MinSegmentBytes/10)))
		if err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
}

// A node stops if one of its segments is replaced.
func TestASegmentIsMadeOnceEvenIfItsNumberCannotBeNotedAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := &crampedFS{FS: memdisk.New(), prefix: newestFile}
		w := openTestWAL(t, fsys)
		defer func() { _ = w.Close() }()
		l := joined(w, 1)
		fsys.full.Store(true)
		storeUpTo(t, l, 1, 3)
		fsys.full.Store(false)
		storeUpTo(t, l, 4, 9)
		if fsys.replaced.Load() {
			t.Error("a segment was replaced")
		}
		noted, want := string(fsys.Bytes(filepath.Join("d", newestFile))), newestText(w.pool.made.Load())
		if w.current().number == 1 || noted != want {
			t.Errorf("the log is in segment %d, and has noted %q instead of %q", w.current().number, noted, want)
		}
	})
}

func TestTheLogOutlastsOnlyABriefLackOfRoomForASegment(t *testing.T) {
	outlastLackOfRoom(t, syscall.ENOSPC)
	outlastLackOfRoom(t, syscall.EDQUOT)
}

func outlastLackOfRoom(t *testing.T, full error) {
	for lack, want := range map[time.Duration]error{300 * time.Millisecond: nil, time.Minute: full} {
		t.Run(lack.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fsys := &crampedFS{FS: memdisk.New(), prefix: nextName, err: full}
				w := openTestWAL(t, fsys)
				defer func() { _ = w.Close() }()
				w.Leave()
				l := joined(w, 1)
				fsys.full.Store(true)
				defer time.AfterFunc(lack, func() { fsys.full.Store(false) }).Stop()
				var err error
				for i := uint64(1); i <= 12 && err == nil; i++ {
					err = store(l, command(i, 1, strings.Repeat("x", MinSegmentBytes/10)))
				}
				if !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			})
		})
	}
}

func TestASegmentIsPreparedAheadOnlyInSpaceThatNoCommandNeeds(t *testing.T) {
	const segment = MinSegmentBytes
	for name, c := range map[string]struct {
		free, unapplied int64
		waits           bool
	}{
		"the commands need the space": {2 * segment, segment, true},
		"there is room for both":      {3 * segment, segment, false},
		"no command waits":            {segment, 0, false},
		"the free space is unknown":   {0, segment, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, unapplied := openWithUnapplied(t, c.free, c.unapplied)
				defer func() { _ = w.Close() }()
				storeUpTo(t, joined(w, 1), 1, 3)
				time.Sleep(time.Minute)
				if waits := w.pool.made.Load() == 1; waits != c.waits {
					t.Errorf("the segment waits: %v", waits)
				}
				unapplied.Store(0)
				time.Sleep(time.Second)
				if w.pool.made.Load() != 2 {
					t.Error("the idle log has not prepared the segment after the commands were applied")
				}
			})
		})
	}
}

func TestASegmentThatTheWriterNeedsDoesNotWaitForCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := openWithUnapplied(t, 2*MinSegmentBytes, 10*MinSegmentBytes)
		defer func() { _ = w.Close() }()
		began := time.Now()
		storeUpTo(t, joined(w, 1), 1, 30)
		if took := time.Since(began); took != 0 || w.current().number < 3 {
			t.Errorf("the log has reached segment %d after %v", w.current().number, took)
		}
	})
}

// The free space may be too low a figure: a file system can compress, or keep blocks for root.
func TestOnlyASegmentThatTheWriterNeedsIsTriedWithoutFreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := openWithUnapplied(t, MinSegmentBytes-1, 0)
		defer func() { _ = w.Close() }()
		l := joined(w, 1)
		storeUpTo(t, l, 1, 3)
		if made := w.pool.made.Load(); made != 1 {
			t.Errorf("segment %d was prepared ahead", made)
		}
		began := time.Now()
		storeUpTo(t, l, 4, 30)
		if took := time.Since(began); took != 0 || w.current().number < 3 {
			t.Errorf("the log has reached segment %d after %v", w.current().number, took)
		}
	})
}

// fixedSpaceFS always has the same free space. With 0, it cannot tell.
type fixedSpaceFS struct {
	*memdisk.FS
	free int64
}

func (f fixedSpaceFS) Space(string) (free, total int64, err error) {
	if f.free == 0 {
		return 0, 0, errors.ErrUnsupported
	}
	return f.free, 10 * f.free, nil
}

func openWithUnapplied(t *testing.T, free, bytes int64) (*Log, *atomic.Int64) {
	t.Helper()
	unapplied := new(atomic.Int64)
	unapplied.Store(bytes)
	o := testOptions(fixedSpaceFS{memdisk.New(), free})
	o.Unapplied = unapplied.Load
	w, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return w, unapplied
}
