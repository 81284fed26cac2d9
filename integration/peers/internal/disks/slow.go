package disks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// The slow disk behaves like a cloud volume. It serves requests in the order of their arrival.
const (
	diskLatency   = time.Millisecond
	diskIOPS      = 3000
	diskBandwidth = 125 << 20 // bytes per second

	diskVariable = "PUSHD_PEERS_DISK" // the directory of the image, for the process that serves it
)

// Slow is ext4 on a loop device, whose image another process serves through FUSE. Its mounts are detached, so the
// kernel removes them and the device even if the benchmark is killed.
type Slow struct {
	Dir    string // the root of the file system
	device string // such as loop3
}

// NewSlow returns a disk with a copy of a directory's contents. It skips the benchmark where it cannot make one.
func NewSlow(b *testing.B, contents string) *Slow {
	b.Helper()
	_, noFuse := os.Stat("/dev/fuse")
	_, noLoop := os.Stat("/dev/loop-control")
	if _, noMkfs := exec.LookPath("mkfs.ext4"); os.Geteuid() != 0 || errors.Join(noFuse, noLoop, noMkfs) != nil {
		b.Skip("the slow disk needs root, FUSE, loop devices and mkfs.ext4")
	}
	dir := b.TempDir()
	served, mounted := filepath.Join(dir, "served"), filepath.Join(dir, "mounted")
	rig.Must(b, errors.Join(os.Mkdir(served, 0o700), os.Mkdir(mounted, 0o700)))
	mkfs := exec.Command("mkfs.ext4", "-q", "-N", "8192", "-J", "size=64", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-d", contents, filepath.Join(dir, "image"), "32G")
	if out, err := mkfs.CombinedOutput(); err != nil {
		b.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	server := proc.Start(b, []string{proc.ChildVariable + "=disk", diskVariable + "=" + dir}, os.Args[0])
	rig.Must(b, json.NewDecoder(server.Stdout).Decode(new(proc.ChildAddrs)))
	loop, err := attachLoop(filepath.Join(served, "image"))
	rig.Must(b, errors.Join(err, unix.Unmount(served, unix.MNT_DETACH)))
	defer loop.Close()
	rig.Must(b, unix.Mount(loop.Name(), mounted, "ext4", unix.MS_NOATIME, ""))
	root, err := os.Open(mounted)
	rig.Must(b, errors.Join(err, unix.Unmount(mounted, unix.MNT_DETACH)))
	b.Cleanup(func() { _ = root.Close() })
	return &Slow{Dir: fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), root.Fd()), device: filepath.Base(loop.Name())}
}

// attachLoop puts an image on a free loop device, which is released with its last user.
func attachLoop(path string) (*os.File, error) {
	image, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return nil, err
	}
	defer image.Close()
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	loop, err := os.OpenFile(fmt.Sprint("/dev/loop", n), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(image.Fd()), Size: 4096, Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO}}
	if err := unix.IoctlLoopConfigure(int(loop.Fd()), &config); err != nil {
		return nil, errors.Join(err, loop.Close())
	}
	return loop, nil
}

// Reads returns the bytes that were read from the disk so far, and the sum of the reads' durations.
func (d *Slow) Reads(b *testing.B) (bytes int, busy time.Duration) {
	b.Helper()
	fields := strings.Fields(rig.ReadFile(b, "/sys/block/"+d.device+"/stat"))
	sectors, badSectors := strconv.Atoi(fields[2])
	ms, badTime := strconv.Atoi(fields[3])
	rig.Must(b, errors.Join(badSectors, badTime))
	return sectors * 512, time.Duration(ms) * time.Millisecond
}

// ServeSlow is the child that serves the image of a [Slow] disk.
func ServeSlow() (proc.ChildAddrs, error) {
	dir := os.Getenv(diskVariable)
	file, err := os.OpenFile(filepath.Join(dir, "image"), os.O_RDWR, 0)
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	info, err := file.Stat()
	if err != nil {
		return proc.ChildAddrs{}, err
	}
	root, forever := new(fs.Inode), time.Hour
	_, err = fs.Mount(filepath.Join(dir, "served"), root, &fs.Options{
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, MaxBackground: 256, MaxWrite: 256 << 10, DisableXAttrs: true, ExtraCapabilities: fuse.CAP_ASYNC_DIO,
		},
		AttrTimeout: &forever,
		OnAdd: func(ctx context.Context) {
			root.AddChild("image", root.NewPersistentInode(ctx, &slowImage{file: file, size: info.Size()}, fs.StableAttr{}), false)
		},
	})
	return proc.ChildAddrs{}, err
}

// slowImage is a file that delays each request.
type slowImage struct {
	fs.Inode
	file *os.File
	size int64

	mu   sync.Mutex // guards free
	free time.Time  // when the earlier requests have used up their share of the limits
}

func (s *slowImage) delay(bytes int) {
	s.mu.Lock()
	start := time.Now()
	if start.Before(s.free) {
		start = s.free
	}
	transfer := time.Duration(bytes) * time.Second / diskBandwidth
	s.free = start.Add(max(transfer, time.Second/diskIOPS))
	s.mu.Unlock()
	for end := start.Add(diskLatency + transfer); time.Until(end) > 0; {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(time.Until(end)))), nil) // Go's timers round up to milliseconds
	}
}

func (s *slowImage) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(s.size)
	return 0
}

func (s *slowImage) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (s *slowImage) Read(_ context.Context, _ fs.FileHandle, dest []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	s.delay(len(dest))
	n, err := s.file.ReadAt(dest, at)
	return fuse.ReadResultData(dest[:n]), fs.ToErrno(err)
}

func (s *slowImage) Write(_ context.Context, _ fs.FileHandle, data []byte, at int64) (uint32, syscall.Errno) {
	s.delay(len(data))
	n, err := s.file.WriteAt(data, at)
	return uint32(n), fs.ToErrno(err)
}

// Fsync takes no time: a cloud volume has no volatile cache.
func (s *slowImage) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return 0 }
