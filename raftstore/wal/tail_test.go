package wal

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func TestIdleGroupsShrinkToTheirShareAndABusyOneKeepsAFullTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, entryBytes = 32, 128 << 10
		const share = nodeTailBytes / groups
		w, data := openTestWAL(t, memdisk.New()), bytes.Repeat([]byte{'x'}, entryBytes)
		defer w.Close()
		for id := range uint16(groups) {
			joined(w, id)
		}
		fill(t, w, 1, 4*share/entryBytes, string(data))
		fill(t, w, 2, (nodeTailBytes+tailSweepBytes)/entryBytes, string(data))
		synctest.Wait()
		for id, want := range map[uint16]int64{1: share, 2: tailBytes} {
			l := w.Group(id)
			if l.tailBytes > want || l.tailBytes < want-entryBytes {
				t.Errorf("group %d: got %d bytes in memory, want just under %d", id, l.tailBytes, want)
			}
			for index := l.First(); index <= l.Last(); index++ {
				var e Entry
				err := l.Get(index, &e)
				if err != nil || e.Index != index || !bytes.Equal(e.Data, data) {
					t.Fatalf("entry %d of group %d: got entry %d with %d bytes, and %v", index, id, e.Index, len(e.Data), err)
				}
			}
		}
	})
}
