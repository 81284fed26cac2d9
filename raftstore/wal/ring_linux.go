package wal

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// From linux/io_uring.h.
const (
	ringNativeWorkers = 1 << 9 // IORING_FEAT_NATIVE_WORKERS, since Linux 5.12
	ringRequestsAt    = 0x10000000
	ringOpWrite       = 23
	ringAsync         = 1 << 4 // IOSQE_ASYNC
)

// ringParams is struct io_uring_params. Its queues are offsets into the shared memory.
type ringParams struct {
	_           [5]uint32
	features    uint32
	_           [4]uint32
	submissions struct {
		head, tail uint32
		_          [8]uint32
	}
	completions struct {
		head, tail, mask, _, _, entries uint32
		_                               [4]uint32
	}
}

// ringRequest is struct io_uring_sqe.
type ringRequest struct {
	op, flags      uint8
	_              uint16
	fd             int32
	offset, buf    uint64
	bytes, rwFlags uint32
	_              [4]uint64
}

// ring is an io_uring for one write at a time. Its caller waits in Go's poller, so no thread blocks and the runtime's
// monitor thread stays asleep.
type ring struct {
	file            *os.File
	poll            syscall.RawConn
	params          ringParams
	queues, request []byte // shared with the kernel
}

var errNoRing = errors.New("io_uring is not available")

func openRing() (_ *ring, err error) {
	if !ringIsAllowed() {
		return nil, errNoRing
	}
	r := &ring{}
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(&r.params)), 0)
	if errno != 0 {
		return nil, errno
	}
	_ = unix.SetNonblock(int(fd), true) // so that Go's poller takes it; SetReadDeadline fails otherwise
	r.file = os.NewFile(fd, "io_uring")
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if r.params.features&ringNativeWorkers == 0 || r.file.SetReadDeadline(time.Time{}) != nil {
		return nil, errNoRing
	}
	const access = unix.PROT_READ | unix.PROT_WRITE
	if r.queues, err = unix.Mmap(int(fd), 0, os.Getpagesize(), access, unix.MAP_SHARED); err != nil {
		return nil, err
	}
	if r.request, err = unix.Mmap(int(fd), ringRequestsAt, int(unsafe.Sizeof(ringRequest{})), access, unix.MAP_SHARED); err != nil {
		return nil, err
	}
	r.poll, err = r.file.SyscallConn()
	return r, err
}

// write writes b, which must not be on a stack, and returns when it is durable. The error is errNoRing if the kernel
// did not take the request.
func (r *ring) write(fd int, b []byte, offset int64) (n int, err error) {
	// With ringAsync a kernel worker starts the write. So the raw call cannot block, even on a frozen file system; it
	// would otherwise stall a processor, and with it the garbage collector and the whole node.
	*(*ringRequest)(unsafe.Pointer(&r.request[0])) = ringRequest{
		op: ringOpWrite, flags: ringAsync, fd: int32(fd), offset: uint64(offset),
		buf: uint64(uintptr(unsafe.Pointer(&b[0]))), bytes: uint32(len(b)), rwFlags: unix.RWF_DSYNC,
	}
	done := &r.params.completions
	head, taken := r.word(done.head).Load(), false
	r.word(r.params.submissions.tail).Add(1)
	err = r.poll.Read(func(ring uintptr) bool { // submits here, since Read forgets earlier events
		if !taken {
			count, _, _ := unix.RawSyscall6(unix.SYS_IO_URING_ENTER, ring, 1, 0, 0, 0, 0)
			taken = count == 1
		}
		return !taken || r.word(done.tail).Load() != head
	})
	switch {
	case !taken:
		return 0, errNoRing
	case err != nil:
		return 0, err
	}
	const entryBytes, resultAt = 16, 8 // of struct io_uring_cqe
	result := int32(r.word(done.entries + (head&r.word(done.mask).Load())*entryBytes + resultAt).Load())
	r.word(done.head).Add(1)
	if result < 0 {
		return 0, unix.Errno(-result)
	}
	return int(result), nil
}

func (r *ring) word(offset uint32) *atomic.Uint32 {
	return (*atomic.Uint32)(unsafe.Pointer(&r.queues[offset]))
}

func (r *ring) close() {
	_, _, _ = unix.Munmap(r.queues), unix.Munmap(r.request), r.file.Close()
}
