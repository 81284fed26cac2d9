//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol/client"
)

// loopDisk is an ext4 of its own, whose power can be cut.
type loopDisk struct {
	t          *testing.T
	image, dir string
}

// newLoopDisk makes one, or skips the test where that is not allowed.
func newLoopDisk(t *testing.T, mib int) *loopDisk {
	t.Helper()
	at := t.TempDir()
	if _, err := os.Stat("/dev/shm"); err == nil { // syncs to the real disk take tens of milliseconds
		if at, err = os.MkdirTemp("/dev/shm", "pushd-"); err != nil {
			tool.Missing(t, fmt.Sprintf("/dev/shm: %v", err))
		}
		t.Cleanup(func() { _ = os.RemoveAll(at) })
	}
	d := &loopDisk{t: t, image: filepath.Join(at, "image"), dir: filepath.Join(at, "mount")}
	if err := errors.Join(os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, int64(mib)<<20), os.Mkdir(d.dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tool.Find(t, "mkfs.ext4"), "-q", "-m", "0", d.image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		tool.Missing(t, fmt.Sprintf("mounting a file as a disk is not allowed here: %v: %s", err, out))
	}
	t.Cleanup(func() { _ = exec.Command("umount", d.dir).Run() })
	return d
}

// cut loses whatever was not synced, as if the power went.
func (d *loopDisk) cut() {
	f, err := os.Open(d.dir)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	if err := unix.IoctlSetPointerInt(int(f.Fd()), shutdown, withoutFlush); err != nil {
		tool.Missing(d.t, fmt.Sprintf("this kernel's ext4 can not be shut down: %v", err))
	}
}

// mend mounts the disk again. Its process has ended. It mounts a copy, since another test's mount namespace may keep the
// dead file system of the image alive.
func (d *loopDisk) mend() {
	for _, c := range [][]string{{"umount", d.dir}, {"cp", d.image, d.image + ".new"}, {"mv", d.image + ".new", d.image}, {"mount", "-o", "loop", d.image, d.dir}} {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			d.t.Fatalf("%v: %v: %s", c, err, out)
		}
	}
}

// TestPowerCutsOfOneNodeAndOfAllLoseNothing publishes all the while. PUSHD_CHAOS=long makes it 30 rounds.
func TestPowerCutsOfOneNodeAndOfAllLoseNothing(t *testing.T) {
	t.Parallel()
	disks := []*loopDisk{newLoopDisk(t, 256), newLoopDisk(t, 256), newLoopDisk(t, 256)}
	nodes := harness.NewNodes(t, 3)
	for i, p := range nodes {
		p.Dir = filepath.Join(disks[i].dir, "data")
		p.Serve()
	}
	nodes[0].WaitWhole(3)
	nodes[0].Put("/v1/policies/load.*", `{"max_events":10000000}`)
	load := harness.StartLoad(t, nodes, 8)
	rounds := 2
	if harness.LongChaos() {
		rounds = 30
	}
	for round := range rounds {
		<-time.After(500 * time.Millisecond) // events between cuts
		hit := []int{0, 1, 2}
		if round%2 == 0 {
			hit = []int{rand.IntN(3)}
		}
		for _, i := range hit {
			// As in a power cut, no sync in progress may return: ext4 can report success for one that its shutdown
			// aborts. SIGKILL reaches all threads at once, whereas they outrun SIGSTOP until one of them handles it.
			nodes[i].Send(syscall.SIGKILL)
			disks[i].cut()
		}
		for _, i := range hit {
			nodes[i].Kill()
			disks[i].mend()
			nodes[i].Start()
		}
		for _, i := range hit {
			nodes[i].WaitReady()
		}
		nodes[0].WaitWhole(3)
	}
	published := load.Stop()
	readers := harness.NewTally(t)
	for _, p := range nodes {
		readers.Follow([]*harness.Process{p}, 0, client.LongPoll, "load.*")
	}
	readers.Want(published)
	t.Logf("%d events published over %d rounds, slowest publish %v", harness.Total(published), rounds, load.Worst.Round(time.Millisecond))
}
