package wal

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// ringIsAllowed reports whether the process survives the system calls of io_uring. A seccomp filter may kill instead of
// returning an error, as systemd's SystemCallFilter does, and cannot be read. So a child process tries them first.
func ringIsAllowed() bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); err == nil && mode == unix.SECCOMP_MODE_DISABLED {
		return true
	}
	var all, before unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	if unix.PthreadSigmask(unix.SIG_SETMASK, &all, &before) != nil { // the child must not run Go's signal handlers
		return false
	}
	child, errno := forkProbe()
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	if errno != 0 {
		return false
	}
	for {
		var status unix.WaitStatus
		if _, err := unix.Wait4(int(child), &status, 0, nil); err != unix.EINTR {
			return err == nil && status.Exited()
		}
	}
}

// forkProbe starts a child that makes the calls with invalid arguments, and exits. The child has no runtime, so it must
// not allocate or grow its stack.
//
//go:nosplit
//go:norace
func forkProbe() (child uintptr, errno syscall.Errno) {
	if child, _, errno = syscall.RawSyscall6(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0); child != 0 {
		return child, errno
	}
	_, _, _ = syscall.RawSyscall6(unix.SYS_PRCTL, unix.PR_SET_DUMPABLE, 0, 0, 0, 0, 0) // no core dump
	_, _, _ = syscall.RawSyscall6(unix.SYS_IO_URING_SETUP, 0, 0, 0, 0, 0, 0)
	_, _, _ = syscall.RawSyscall6(unix.SYS_IO_URING_ENTER, ^uintptr(0), 0, 0, 0, 0, 0)
	for {
		_, _, _ = syscall.RawSyscall6(unix.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0)
	}
}
