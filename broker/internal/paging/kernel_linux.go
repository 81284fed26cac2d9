package paging

import (
	"errors"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/protocol/durable"
)

// Restricted reports whether the process must not ask which pages are in memory. A seccomp filter may kill a caller of
// mincore, as systemd's @system-service does, and a process can neither read its filter nor survive a probe. So under
// any filter, the environment must say that the call is safe.
func Restricted() bool { return !mincoreIsSafe() }

var mincoreIsSafe = sync.OnceValue(func() bool {
	mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0)
	unfiltered := err == nil && mode == unix.SECCOMP_MODE_DISABLED || errors.Is(err, unix.EINVAL) // a kernel without seccomp
	return unfiltered || os.Getenv("PUSHD_MINCORE") == "1"
})

// residentPages returns a bit for each page of b that is in the page cache, or all bits if the kernel does not tell.
func residentPages(b []byte) (mask uint64) {
	if len(b) == 0 {
		return 0
	}
	if Restricted() {
		return ^uint64(0)
	}
	var pages [groupPages]byte
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), uintptr(unsafe.Pointer(&pages))); errno != 0 {
		return ^uint64(0)
	}
	for i, state := range pages {
		mask |= uint64(state&1) << i
	}
	return mask
}

func adviseRandom(b []byte) { _ = unix.Madvise(b, unix.MADV_RANDOM) }

// adviseNeeded is harmless if b has been unmapped.
func adviseNeeded(b []byte) { _ = unix.Madvise(b, unix.MADV_WILLNEED) }

func adviseRangeNeeded(fd int, from, n int64) { _ = unix.Fadvise(fd, from, n, unix.FADV_WILLNEED) }

func disableReadahead(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_RANDOM) }

func evict(path string, b []byte) {
	if file, err := os.Open(path); err == nil {
		_ = durable.Sync(file)
		_ = unix.Madvise(b, unix.MADV_DONTNEED)
		_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
		_ = file.Close()
	}
}
