package wal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/raftstore/disk"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

// deniedFS refuses to open one file.
type deniedFS struct {
	disk.FS
	name string
}

func (d deniedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if filepath.Base(name) == d.name {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
	}
	return d.FS.OpenFile(name, flag, perm)
}

func TestADeniedAccessIsNoDamage(t *testing.T) {
	fsys := memdisk.New()
	w := openTestWAL(t, fsys)
	fill(t, w, 1, 3, "x")
	_ = w.Close()
	o := testOptions(deniedFS{fsys, newestFile})
	o.Rebuild = func(error) error { return nil }
	_, err := Open(o)
	if !errors.Is(err, fs.ErrPermission) || errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want the denial", err)
	}
}

// takeAway removes a file, and returns a function that puts it back.
func takeAway(t *testing.T, fsys *memdisk.FS, path string) (putBack func()) {
	content := fsys.Bytes(path)
	fsys.Lose(path)
	return func() {
		f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err == nil {
			_, err = f.Write(content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// The segment that is prepared after it is the only sign that the active one is missing.
func TestARefusedLogIsRefusedAgainUntilItsSegmentIsBack(t *testing.T) {
	fsys := memdisk.New()
	w := openTestWAL(t, fsys)
	fill(t, w, 1, 13, strings.Repeat("x", 400))
	_ = w.Close()
	active := w.current()
	if fsys.Bytes(w.segmentPath(active.number+1)) == nil {
		t.Fatal("no segment is prepared")
	}
	putBack := takeAway(t, fsys, active.path)
	o := testOptions(fsys)
	o.Accept = func(d *Damage) error { return d.Err }
	for start := range 2 {
		_, err := Open(o)
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), active.path) {
			t.Fatalf("start %d: got %v, want %s named as missing", start, err, active.path)
		}
	}
	putBack()
	w = openTestWAL(t, fsys)
	defer func() { _ = w.Close() }()
	if w.Damage() != nil || w.Group(1).last() != 13 {
		t.Errorf("got the damage %+v, want all entries", w.Damage())
	}
}

// moveOn appends to a group and drops what it has appended, until the log has begun three more segments.
func moveOn(t *testing.T, w *Log, id uint16) {
	l := joined(w, id)
	for until := w.current().number + 3; w.current().number < until; {
		index := l.Last() + 1
		err := store(l, command(index, 1, strings.Repeat("y", 400)))
		if err != nil {
			t.Fatal(err)
		}
		l.Snapshotted(index)
	}
}

func TestAGroupOutlastsTheSegmentsThatWereWrittenWhileItWasDamaged(t *testing.T) {
	fsys := memdisk.New()
	w := openTestWAL(t, fsys)
	fill(t, w, 1, 13, strings.Repeat("x", 400))
	if err := set(w.Group(1), "vote", "kept"); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	putBack := takeAway(t, fsys, w.segmentPath(1))

	w = openTestWAL(t, fsys)
	moveOn(t, w, 2)
	_ = w.Close()
	putBack()

	w = openTestWAL(t, fsys)
	l := w.Group(1)
	if w.Damage() != nil || l == nil || l.last() != 13 {
		t.Fatalf("got the damage %+v, want all entries", w.Damage())
	}
	if err := store(l, command(14, 1, "later")); err != nil {
		t.Fatal(err)
	}
	l.Snapshotted(14)
	purge := w.PurgeInactive()
	for !purge.Advance(func(_ *GroupLog, release func() bool) { release() }) {
	}
	_ = w.Close()

	w = openTestWAL(t, fsys)
	defer func() { _ = w.Close() }()
	if slices.Contains(fsys.Files(), w.segmentPath(2)) {
		t.Fatal("the old segments are still there")
	}
	if l = w.Group(1); w.Damage() != nil || l == nil || string(l.Value("vote")) != "kept" {
		t.Errorf("got the damage %+v and the group %+v, want its vote", w.Damage(), l)
	}
}

func TestTheLogFreesSegmentsAgainOnceItsDamagedGroupIsDropped(t *testing.T) {
	fsys := rottenLog(t, 30)
	w := openTestWAL(t, fsys)
	defer func() { _ = w.Close() }()
	moveOn(t, w, 2)
	if first, _ := w.Oldest(); first.number != 1 {
		t.Fatalf("the log begins with segment %d, want every record of the damaged group kept", first.number)
	}
	if err := w.Drop(1); err != nil {
		t.Fatal(err)
	}
	moveOn(t, w, 2)
	if first, _ := w.Oldest(); first.number == 1 || w.Damage() != nil {
		t.Errorf("the log begins with segment %d and has the damage %+v, want neither", first.number, w.Damage())
	}
}
