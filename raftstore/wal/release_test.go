package wal

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func TestEntriesAreCopiedUnlessThatKeepsTheLogCrowded(t *testing.T) {
	for name, tc := range map[string]struct {
		segments     int
		needSnapshot bool
	}{
		"a log with room": {maxWALSegments / 2, false},
		"a crowded log":   {maxWALSegments + 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := openTestWAL(t, memdisk.New())
			defer w.Close()
			fill(t, w, 1, 8*tc.segments, strings.Repeat("x", MinSegmentBytes/8))
			l := joined(w, 1)
			oldest, _ := w.Oldest()
			before := l.NewestFrame()

			got := l.Release(oldest)

			if copied := l.NewestFrame() != before; got != tc.needSnapshot || copied == got {
				t.Errorf("needs a snapshot: %t, copied: %t; want %t and %t", got, copied, tc.needSnapshot, !tc.needSnapshot)
			}
		})
	}
}
