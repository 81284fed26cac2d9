package peers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/tool"
)

// meteredDisk is an ext4 file system on a loop device, which counts the bytes that reach it. A process's own counter,
// write_bytes, counts up to three times as much for small writes.
type meteredDisk struct {
	dir string // where it is mounted
	t   testing.TB
}

// newMeteredDisk mounts a sparse image, or skips the test. Call it before starting the server, so that the server ends first.
func newMeteredDisk(t testing.TB, gib int64) *meteredDisk {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, gib<<30))
	if err != nil {
		t.Fatal(err)
	}
	const eagerly = "lazy_itable_init=0,lazy_journal_init=0" // or the kernel writes the tables during the measurement
	out, err := exec.Command(tool.Find(t, "mkfs.ext4"), "-q", "-m", "0", "-E", eagerly, image).CombinedOutput()
	if err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	out, err = exec.Command("mount", "-o", "loop", image, dir).CombinedOutput()
	if err != nil {
		tool.Missing(t, fmt.Sprintf("mounting a file as a disk is not allowed here: %v: %s", err, out))
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return &meteredDisk{dir: dir, t: t}
}

// written syncs the file system, and returns the bytes that the device has received.
func (m *meteredDisk) written() int64 {
	m.t.Helper()
	dir, err := os.Open(m.dir)
	must(m.t, err)
	defer dir.Close()
	must(m.t, unix.Syncfs(int(dir.Fd())))
	var info unix.Stat_t
	must(m.t, unix.Stat(m.dir, &info))
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	must(m.t, err)
	const sectorsWritten, sectorBytes = 6, 512 // Documentation/block/stat.rst
	sectors, err := strconv.ParseInt(strings.Fields(string(stat))[sectorsWritten], 10, 64)
	must(m.t, err)
	return sectors * sectorBytes
}

// used returns the bytes that files take.
func (m *meteredDisk) used() int64 {
	m.t.Helper()
	var disk unix.Statfs_t
	must(m.t, unix.Statfs(m.dir, &disk))
	return int64(disk.Blocks-disk.Bfree) * disk.Bsize
}
