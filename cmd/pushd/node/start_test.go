package node

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

// dyingDisk fails every sync of a file after the first few.
type dyingDisk struct {
	disk.OS
	syncsLeft atomic.Int64
}

func (d *dyingDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := d.OS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return dyingFile{f, d}, nil
}

type dyingFile struct {
	disk.File
	disk *dyingDisk
}

func (f dyingFile) Sync() error {
	if f.disk.syncsLeft.Add(-1) < 0 {
		return syscall.EIO
	}
	return nil
}

// This test uses real time, because a start that hangs leaves goroutines behind, which synctest does not allow.
func TestADiskThatFailsAtAnyPointOfTheStartEndsTheNode(t *testing.T) {
	t.Parallel()
	ended := map[int64]chan error{}
	for syncs := range int64(8) {
		dying := &dyingDisk{}
		dying.syncsLeft.Store(syncs)
		cfg := Config{DataDir: t.TempDir(), ClientAddr: "127.0.0.1:0", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)}
		cfg.Machine.Store = func(o *raftstore.Options) { o.SegmentBytes, o.FS = 256<<10, dying }
		result := make(chan error, 1)
		ended[syncs] = result
		go func() { result <- Run(t.Context(), cfg, nil) }()
	}
	for syncs, result := range ended {
		select {
		case err := <-result:
			if !errors.Is(err, syscall.EIO) {
				t.Errorf("a failure after %d syncs: got %v, want the disk's error", syncs, err)
			}
		case <-time.After(time.Minute):
			t.Fatalf("the node still runs although its disk failed after %d syncs", syncs)
		}
	}
}
