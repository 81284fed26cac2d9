package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/tool"
)

// Small mounts a file system for one node and returns a data directory on it, or skips the test. Call it before creating
// the node, so that the node ends first.
func Small(t *testing.T, mib int) string {
	t.Helper()
	dir := t.TempDir()
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib))
	if err != nil {
		tool.Missing(t, fmt.Sprintf("mounting a small file system is not allowed here: %v", err))
	}
	t.Cleanup(func() {
		err := syscall.Unmount(dir, 0)
		if err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return filepath.Join(dir, "data")
}

// LeaveFree grows or shrinks a file beside a data directory from [Small], until so many MiB of its disk are free.
func LeaveFree(dataDir string, mib int64) error {
	filler, err := os.OpenFile(filepath.Join(filepath.Dir(dataDir), "filler"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer filler.Close()
	for {
		err := resize(filler, mib<<20)
		if err != syscall.ENOSPC && err != syscall.EINTR { // ENOSPC: the node took some of the space meanwhile
			return err
		}
	}
}

func resize(filler *os.File, wantFree int64) error {
	info, err := filler.Stat()
	if err != nil {
		return err
	}
	var disk syscall.Statfs_t
	err = syscall.Fstatfs(int(filler.Fd()), &disk)
	if err != nil {
		return err
	}
	surplus := int64(disk.Bavail)*disk.Bsize - wantFree
	switch {
	case surplus > 0:
		return syscall.Fallocate(int(filler.Fd()), 0, info.Size(), surplus)
	case info.Size()+surplus < 0:
		return fmt.Errorf("only %d MiB can be free", (wantFree+surplus+info.Size())>>20)
	}
	return filler.Truncate(info.Size() + surplus)
}
