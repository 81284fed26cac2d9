// Package durable performs every sync in a node's data directory, and decides what a failed one means.
//
// Linux reports a failed write-back once. The pages stay readable, but count as clean, so the next sync succeeds without
// writing them (https://wiki.postgresql.org/wiki/Fsync_Errors). No caller can therefore recover by trying again. Instead,
// the first failure below a guarded directory is reported to its [Guard], which stops the node, and all later syncs
// there fail too. A caller that drops or retries the error makes nothing count as stored.
//
// The cache outlives the process, so the next start must write again or discard whatever was not known to be synced.
//
// Guards are found by the name of the file, so that no caller can forget to pass one. Everything is safe for concurrent
// use.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Sync makes a file's content and metadata durable.
func Sync(f *os.File) error {
	g := guardOf(f.Name())
	if g == nil {
		return f.Sync()
	}
	release := g.awaitTurn(f.Name())
	defer release()
	return g.sync(f, (*os.File).Sync)
}

// SyncData is [Sync] without the file's times, which would cost another write. Only one goroutine may sync the file.
func SyncData(f *os.File) error {
	g := guardOf(f.Name())
	if g == nil {
		return named(f, syncData(f))
	}
	return g.sync(f, syncData)
}

// SyncDir makes the creations, renames and removals in a directory durable. A directory that cannot be opened, as for
// lack of descriptors, is no failed sync.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(Sync(dir), dir.Close())
}

// IsFull reports whether a write has failed for lack of room. A quota on ext4 has an error of its own.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// named adds the file's name to the error of a sync, or its directory if it has been renamed since it was opened.
func named(f *os.File, err error) error {
	_, hasName := errors.AsType[*fs.PathError](err)
	if err == nil || hasName {
		return err
	}
	path := f.Name()
	_, gone := os.Lstat(path)
	if gone != nil {
		path = filepath.Dir(path)
	}
	return &fs.PathError{Op: "sync", Path: path, Err: err}
}
