package raftstore

import (
	"os"
	"testing"

	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func TestABulkFileIsSyncedAfterEachPiece(t *testing.T) {
	fsys, syncs := memdisk.New(), 0
	f, err := openBulk(fsys, "state", os.O_RDWR|os.O_CREATE)
	if err != nil {
		t.Fatal(err)
	}
	fsys.SetHook(func(op string) error {
		if op == "sync" {
			syncs++
		}
		return nil
	})
	for range 13 {
		if _, err := f.Write(make([]byte, bulkSyncBytes/4)); err != nil {
			t.Fatal(err)
		}
	}
	if syncs != 3 {
		t.Errorf("got %d syncs, want 3", syncs)
	}
}
