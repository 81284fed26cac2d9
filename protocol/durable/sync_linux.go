package durable

import (
	"errors"
	"os"
	"syscall"
)

// syncData repeats a call that a signal interrupts, which happens on FUSE and network file systems.
func syncData(f *os.File) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) {
		err = syscall.Fdatasync(int(fd))
		for errors.Is(err, syscall.EINTR) {
			err = syscall.Fdatasync(int(fd))
		}
	})
	if closed != nil {
		return os.ErrClosed
	}
	return err
}
