package segment

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/pushd/pushd/protocol/durable"
)

// Share makes a full segment's file, or its index file, available under a second path: by a hard link, or by a copy
// on a file system without them.
func Share(from, to string, size int64) error {
	if os.Link(from, to) == nil {
		return nil
	}
	return copyPrefix(from, to, size)
}

// Unshare replaces a file that has other links by a private copy of its first size bytes, if [Open] would truncate it
// or the caller will append to it. A missing file is not an error.
func Unshare(path string, size int64, appends bool) error {
	info, err := os.Stat(path)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Nlink < 2 || info.Size() <= size && !appends {
		return nil
	}
	return copyPrefix(path, path, size)
}

func copyPrefix(from, to string, size int64) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, io.LimitReader(in, size))
	if err = errors.Join(err, durable.Sync(out), out.Close()); err != nil {
		return errors.Join(err, os.Remove(out.Name()))
	}
	if err := os.Rename(out.Name(), to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}
