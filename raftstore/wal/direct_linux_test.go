package wal

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/raftstore/disk"
)

// directSegment returns a segment full of stale bytes, or skips the test where direct writes are refused.
func directSegment(t *testing.T, size int) (s *segment, content []byte) {
	t.Helper()
	s = &segment{path: filepath.Join(t.TempDir(), "segment"), size: int64(size)}
	content = bytes.Repeat([]byte{0xee}, size)
	err := os.WriteFile(s.path, content, 0o600)
	if err == nil {
		s.file, err = disk.OS{}.OpenFile(s.path, os.O_RDWR, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.file.Close() })
	var d directWriter
	defer d.close()
	if err := d.open(s); err != nil {
		t.Skipf("direct writes need two processors, ext4 or XFS, and io_uring: %v", err)
	}
	return s, content
}

func TestBothPathsWriteTheSameBytesAndCachedReadsSeeThem(t *testing.T) {
	s, want := directSegment(t, 1<<20+1000)
	source := rand.NewChaCha8([32]byte{})
	chance, w := rand.New(source), &Log{offset: segmentHeaderSize}
	defer w.direct.close()
	_, _ = source.Read(want[w.offset:])
	var durable atomic.Int64
	var reader sync.WaitGroup
	reader.Go(func() { // keeps pulling the blocks that are being written into the page cache
		for got, end := make([]byte, 4*blockBytes), int64(0); end < s.size; runtime.Gosched() {
			end = durable.Load()
			from := max(0, end-2*blockBytes)
			if _, _ = s.file.ReadAt(got, from); !bytes.Equal(got[:end-from], want[from:end]) {
				t.Errorf("a read of the bytes before %d got stale ones", end)
				return
			}
		}
	})
	direct := 0
	for i := 0; w.offset < s.size; i++ {
		toBoundary := blockBytes - w.offset%blockBytes
		n := []int64{8, toBoundary, toBoundary + 8, 8 + 8*chance.Int64N(5000)}[chance.IntN(4)]
		if i == 20 {
			n = maxDirectBytes + 8
		}
		end := min(w.offset+n, s.size)
		if err := w.commit(s, want[w.offset:end]); err != nil {
			t.Error(err)
		}
		if w.offset = end; w.direct.end == end {
			direct++
		}
		durable.Store(end)
	}
	reader.Wait()
	if got, err := os.ReadFile(s.path); err != nil || !bytes.Equal(got, want) || direct < 50 || w.direct.refused {
		t.Errorf("got %d bytes, %v, after %d direct writes; want the %d that were written, mostly directly", len(got), err, direct, len(want))
	}
}

// underFilter runs f on a thread whose seccomp filter takes an action at one system call.
func underFilter(t *testing.T, call, action uint32, f func()) {
	var wg sync.WaitGroup
	wg.Go(func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with its filter
		filter := []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
			{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			{Code: unix.BPF_RET, K: action},
			{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		}
		program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // the next call fails if this does
		if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
			t.Errorf("install a seccomp filter: %v", errno)
			return
		}
		f()
	})
	wg.Wait()
}

func TestASeccompFilterThatRefusesOrKillsLeadsToTheOrdinaryPath(t *testing.T) {
	for _, call := range []uint32{unix.SYS_IO_URING_SETUP, unix.SYS_IO_URING_ENTER} {
		for _, action := range []uint32{unix.SECCOMP_RET_ALLOW, unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM), unix.SECCOMP_RET_TRAP, unix.SECCOMP_RET_KILL_THREAD, unix.SECCOMP_RET_KILL_PROCESS} {
			s, _ := directSegment(t, blockBytes)
			underFilter(t, call, action, func() {
				w := &Log{}
				defer w.direct.close()
				err := w.commit(s, []byte("frame"))
				if got, _ := os.ReadFile(s.path); err != nil || !bytes.HasPrefix(got, []byte("frame")) || w.direct.refused == (action == unix.SECCOMP_RET_ALLOW) {
					t.Errorf("action %#x at call %d: got %.5q, %v, refused %t", action, call, got, err, w.direct.refused)
				}
			})
		}
	}
}

func TestARefusedDirectWriteIsRepeatedAndAFailedOneIsNot(t *testing.T) {
	s, _ := directSegment(t, 2*blockBytes)
	w := &Log{}
	defer w.direct.close()
	if err := w.direct.open(s); err != nil {
		t.Fatal(err)
	}
	_ = w.direct.file.Close()
	if err := w.commit(s, []byte("frame")); !errors.Is(err, unix.EBADF) {
		t.Errorf("got %v, want the error of the direct write", err)
	}
	if err := w.direct.open(s); err != nil {
		t.Fatal(err)
	}
	aligned := w.direct.buf
	defer func() { _ = unix.Munmap(aligned) }()
	w.direct.buf = aligned[1:] // as on a device with larger blocks
	err := w.commit(s, []byte("frame"))
	if got, _ := os.ReadFile(s.path); err != nil || !bytes.HasPrefix(got, []byte("frame")) {
		t.Errorf("got %.5q, %v, want the frame", got, err)
	}
}

func TestTheLogOpensOnlyAfterTheWritesOfItsLastProcess(t *testing.T) {
	s, _ := directSegment(t, blockBytes)
	o := testOptions(disk.OS{})
	o.Dir = filepath.Dir(s.path)
	o.Disk = disk.WatchSpace(disk.SpaceOptions{FS: o.FS, Dir: o.Dir, Reserve: MinSegmentBytes, Log: slog.New(slog.DiscardHandler)})
	old, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, old, 1, 1, "x")
	opened := make(chan *Log)
	go func() {
		w, err := Open(o)
		if err != nil {
			t.Error(err)
		}
		opened <- w
	}()
	for index := range uint64(10) {
		if err := store(old.Group(1), command(index+2, 1, "x")); err != nil {
			t.Fatal(err)
		}
	}
	_ = old.Close()
	if w := <-opened; w != nil {
		if got := w.Group(1).Last(); got != 11 {
			t.Errorf("got %d entries, want 11", got)
		}
		_ = w.Close()
	}
}
