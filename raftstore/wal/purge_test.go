package wal

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func holds(fsys *memdisk.FS, text string) bool {
	return slices.ContainsFunc(fsys.Files(), func(name string) bool { return bytes.Contains(fsys.Bytes(name), []byte(text)) })
}

func TestAPurgeLeavesNoDroppedBytesAndSurvivesPowerCuts(t *testing.T) {
	for n := uint64(1); n < 40; n++ { // from one segment to several recycled ones
		fsys := memdisk.New()
		w := openTestWAL(t, fsys)
		l := joined(w, 1)
		for i := range n {
			if err := store(l, command(i+1, 1, strings.Repeat("secret", 100))); err != nil {
				t.Fatal(err)
			}
			l.Snapshotted(i)
		}
		fill(t, w, 2, 3, "kept")
		if err := store(l, command(n+1, 1, "delete")); err != nil {
			t.Fatal(err)
		}
		l.Begin(n + 1)
		cut := func() {
			again := openTestWAL(t, fsys.CrashClone(rand.New(rand.NewPCG(n, 0))))
			defer again.Close()
			var e Entry
			if d := again.Damage(); d != nil || again.Group(1).Last() != n+1 || again.Group(2).Get(1, &e) != nil || string(e.Data) != "kept" {
				t.Fatalf("%d entries: a power cut lost entries; damage %+v", n, d)
			}
		}
		p := w.PurgeAll()
		for !p.Rotate() {
			cut()
		}
		if !p.Needed(l, []uint64{n}) || p.Needed(l, []uint64{n + 1}) {
			t.Errorf("%d entries: want them needed by a lagging follower only", n)
		}
		for !p.Done() {
			p.Release(l)
			p.Release(w.Group(2))
			cut()
		}
		if err := w.Close(); err != nil || holds(fsys, "secret") {
			t.Fatalf("%d entries: the dropped ones are still in %q, error %v", n, fsys.Files(), err)
		}
		cut()
	}
}

func TestADroppedGroupAwaitsAPurgeAfterARestart(t *testing.T) {
	fsys := memdisk.New()
	w := openTestWAL(t, fsys)
	fill(t, w, 1, 1, "secret")
	if err := w.Drop(1); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	w = openTestWAL(t, fsys)
	defer w.Close()
	if !w.HoldsDropped() {
		t.Error("got no dropped entries, want those of group 1")
	}
}
