//go:build unix

package netpoll

import (
	"errors"
	"math"

	"golang.org/x/sys/unix"
)

// OpenFilesLimit returns how many file descriptors this process may have, 0 if unknown.
func OpenFilesLimit() int {
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err != nil || r.Cur > math.MaxInt32 {
		return 0
	}
	return int(r.Cur)
}

// OutOfDescriptors reports whether accept failed because the process has no
// descriptors left.
func OutOfDescriptors(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) || errors.Is(err, unix.ENOBUFS) || errors.Is(err, unix.ENOMEM)
}
