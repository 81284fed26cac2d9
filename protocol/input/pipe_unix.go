//go:build unix

package input

import (
	"errors"
	"os"
	"syscall"
)

// openWithoutWaiting opens a pipe even if it has no writer, in which case it reads as empty.
func openWithoutWaiting(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	err = syscall.SetNonblock(int(f.Fd()), false) // reads must wait for a writer that is there
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
