package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// allocate makes a file longer and reserves the space.
func allocate(f *os.File, size int64) error { return allocateWith(unix.Fallocate, f, size) }

func allocateWith(fallocate func(fd int, mode uint32, offset, size int64) error, f *os.File, size int64) error {
	err := uninterrupted(func() error { return fallocate(int(f.Fd()), 0, 0, size) })
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL) {
		return f.Truncate(size) // file systems without fallocate
	}
	return err
}

// blockBytes returns the unit of the block counts. Bsize is only the preferred I/O size: 1 MiB on virtiofs.
func blockBytes(s *unix.Statfs_t) int64 {
	if s.Frsize > 0 {
		return int64(s.Frsize)
	}
	return int64(s.Bsize)
}
