package lag

import (
	"fmt"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Syncs delays the calls of fsync and fdatasync in the processes that it starts. It uses seccomp_unotify(2), and needs
// Linux 5.19. Unlike strace, that slows no other system call, and lets the delay vary. The zero value adds no delay.
type Syncs struct {
	delay atomic.Int64
}

// SetDelay applies to the syncs that begin from now on.
func (s *Syncs) SetDelay(d time.Duration) { s.delay.Store(int64(d)) }

// Start is cmd.Start. Its goroutines end with the process.
func (s *Syncs) Start(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the filter cannot be removed, so the thread exits with this goroutine
		listener, err := interceptSyncs()
		if err != nil {
			started <- fmt.Errorf("intercept syncs: %w", err)
			return
		}
		go s.serve(listener)
		err = cmd.Start()
		started <- err
		if err == nil {
			awaitExit(cmd.Process.Pid) // the end of this thread would send the process its Pdeathsig
		}
	}()
	return <-started
}

// awaitExit returns when a child has ended, and leaves its status to another caller.
func awaitExit(pid int) {
	for err := error(unix.EINTR); err == unix.EINTR; {
		err = unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
}

// interceptSyncs makes each sync of this thread and its children wait for a response on the returned descriptor.
func interceptSyncs() (listener uintptr, err error) {
	err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
	if err != nil {
		return 0, err
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV // signals do not restart a delay
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return listener, nil
}

// notification is struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// serve lets each intercepted call continue after the delay, until no thread has the filter.
func (s *Syncs) serve(listener uintptr) {
	defer unix.Close(int(listener))
	var delayed sync.WaitGroup
	defer delayed.Wait()
	for {
		polled := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(polled, -1)
		if err != nil {
			continue // a signal
		}
		if polled[0].Revents&unix.POLLHUP != 0 {
			return
		}
		var call notification
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
		if errno != 0 {
			continue // a signal, here or in the caller
		}
		delayed.Go(func() {
			sleep(time.Duration(s.delay.Load()))
			resume(listener, call)
		})
	}
}

// resume lets a call continue, unless its process has been killed.
func resume(listener uintptr, call notification) {
	r := response{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	for errno := unix.EINTR; errno == unix.EINTR; {
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
	}
}
