package wal

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/raftstore/disk"
)

const (
	blockBytes     = 4096      // alignment of direct writes
	maxDirectBytes = 256 << 10 // a larger frame gains little, and is soon read from the page cache
)

// directWriter makes a frame durable with one asynchronous write that bypasses the page cache. It writes whole blocks, as
// the page cache does: the end of the preceding frames unchanged, the frame, and zeros. Only the writer goroutine uses it.
type directWriter struct {
	refused bool     // by the kernel or the file system; all later frames take the ordinary path
	ring    *ring    // nil before the first frame
	segment *segment // the active one
	file    *os.File // that segment, opened with O_DIRECT
	buf     []byte   // aligned; begins with the used part of the block at end
	end     int64    // of the last frame that was written from buf; 0 if there is none
}

// write returns false if the caller has to write and sync the frame itself.
func (d *directWriter) write(s *segment, frame []byte, offset int64) (done bool, err error) {
	if !d.refused && d.segment != s && d.open(s) != nil {
		d.close()
	}
	kept := int(offset % blockBytes)
	start, used := offset-int64(kept), kept+len(frame)
	size := (used + blockBytes - 1) &^ (blockBytes - 1)
	if d.refused || size > len(d.buf) || start+int64(size) > s.size {
		return false, nil
	}
	if d.end != offset {
		if _, err := s.file.ReadAt(d.buf[:kept], start); err != nil {
			return false, err
		}
	}
	copy(d.buf[kept:], frame)
	clear(d.buf[used:size])
	switch n, err := d.ring.write(int(d.file.Fd()), d.buf[:size], start); {
	case err != nil && !isRefusal(err):
		return false, err
	case n < size:
		d.close()
		return false, nil
	}
	copy(d.buf, d.buf[used&^(blockBytes-1):used])
	d.end = offset + int64(len(frame))
	return true, nil
}

// isRefusal reports whether an error concerns the way of writing, and not the disk.
func isRefusal(err error) bool {
	switch err {
	case errNoRing, unix.EINVAL, unix.EOPNOTSUPP, unix.EPERM, unix.EACCES, unix.ECANCELED, unix.EINTR, unix.EAGAIN, unix.ENOMEM:
		return true
	}
	return false
}

func (d *directWriter) open(s *segment) (err error) {
	// On a single processor a blocking sync pauses the node's other work, which then comes in larger batches.
	if _, ok := directDescriptor(s.file); !ok || runtime.GOMAXPROCS(0) == 1 {
		return errors.ErrUnsupported
	}
	if d.ring == nil {
		if d.ring, err = openRing(); err != nil {
			return err
		}
		if d.buf, err = unix.Mmap(-1, 0, maxDirectBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE); err != nil {
			return err
		}
	}
	_ = d.file.Close()
	d.segment, d.end = s, 0
	if d.file, err = os.OpenFile(s.path, os.O_WRONLY|unix.O_DIRECT, 0); err != nil {
		return err
	}
	return unix.Flock(int(d.file.Fd()), unix.LOCK_SH|unix.LOCK_NB) // for awaitDirectWrites
}

func (d *directWriter) close() {
	if d.ring != nil {
		d.ring.close()
		_, _ = unix.Munmap(d.buf), d.file.Close()
	}
	*d = directWriter{refused: true}
}

// awaitDirectWrites returns when no write of an earlier process is in flight. A direct write can outlive a killed
// process, and would overwrite newer frames. It keeps its file open, and so its lock, until it completes.
func awaitDirectWrites(f disk.File) error {
	fd, ok := directDescriptor(f)
	if !ok {
		return nil
	}
	err := error(unix.EINTR)
	for err == unix.EINTR {
		err = unix.Flock(fd, unix.LOCK_EX)
	}
	if err == nil {
		err = unix.Flock(fd, unix.LOCK_UN)
	}
	if err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	return nil
}

// directDescriptor returns the descriptor of a file on ext4 or XFS. Other file systems accept O_DIRECT too, but some
// emulate it, or do not keep it coherent with cached reads.
func directDescriptor(f disk.File) (fd int, ok bool) {
	file, ok := f.(interface{ Fd() uintptr })
	var stat unix.Statfs_t
	if !ok || unix.Fstatfs(int(file.Fd()), &stat) != nil {
		return 0, false
	}
	return int(file.Fd()), stat.Type == unix.EXT4_SUPER_MAGIC || stat.Type == unix.XFS_SUPER_MAGIC
}
