package wal

import (
	"errors"
	"strings"
	"testing"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func TestOnlyAStoppedGroupOfASoundLogIsCopiedBeyondTheLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		stopped, gap, unreadable bool
		copied                   bool
	}{
		"stopped":             {stopped: true, copied: true},
		"running":             {},
		"beside a gap":        {stopped: true, gap: true},
		"an unreadable entry": {stopped: true, unreadable: true},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := memdisk.New()
			o := testOptions(fsys)
			o.TrailingBytes = trailingPerCopy // so that every entry exceeds the limit
			open := func() *Log {
				w, err := Open(o)
				if err != nil {
					t.Fatal(err)
				}
				return w
			}
			w := open()
			fill(t, w, 1, 16, "rots"+strings.Repeat("x", MinSegmentBytes/8))
			fill(t, w, 2, 1, "lost")
			fill(t, w, 3, 1, "later")
			_ = w.Close()
			if tc.gap && !fsys.Flip("lost") {
				t.Fatal("the entry is in no file")
			}
			w = open()
			defer w.Close()
			l := w.Group(1)
			if tc.unreadable && (!fsys.Flip("rots") || l.Get(1, new(Entry)) == nil) {
				t.Fatal("the entry is still readable")
			}
			if tc.stopped {
				l.Report(errors.New("damage"))
			}
			oldest, _ := w.Oldest()
			before := l.NewestFrame()

			l.Release(oldest)

			if copied := l.NewestFrame() != before; copied != tc.copied {
				t.Errorf("copied: got %t, want %t", copied, tc.copied)
			}
			if left := oldest.live.Load(); tc.copied && left > 0 {
				t.Errorf("%d entries are still in the segment, and the next call would copy them again", left)
			}
		})
	}
}
