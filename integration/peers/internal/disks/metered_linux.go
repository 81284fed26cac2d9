package disks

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

	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/integration/tool"
)

// Metered is an ext4 file system on a loop device, which counts the bytes that reach it. A process's own counter,
// write_bytes, counts up to three times as much for small writes.
type Metered struct {
	Dir string // where it is mounted
	t   testing.TB
}

// NewMetered mounts a sparse image, or skips the test. Call it before starting the server, so that the server ends first.
func NewMetered(t testing.TB, gib int64) *Metered {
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
	return &Metered{Dir: dir, t: t}
}

// Written syncs the file system, and returns the bytes that the device has received.
func (m *Metered) Written() int64 {
	m.t.Helper()
	dir, err := os.Open(m.Dir)
	rig.Must(m.t, err)
	defer dir.Close()
	rig.Must(m.t, unix.Syncfs(int(dir.Fd())))
	var info unix.Stat_t
	rig.Must(m.t, unix.Stat(m.Dir, &info))
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	rig.Must(m.t, err)
	const sectorsWritten, sectorBytes = 6, 512 // Documentation/block/stat.rst
	sectors, err := strconv.ParseInt(strings.Fields(string(stat))[sectorsWritten], 10, 64)
	rig.Must(m.t, err)
	return sectors * sectorBytes
}

// Used returns the bytes that files take.
func (m *Metered) Used() int64 {
	m.t.Helper()
	var disk unix.Statfs_t
	rig.Must(m.t, unix.Statfs(m.Dir, &disk))
	return int64(disk.Blocks-disk.Bfree) * disk.Bsize
}
