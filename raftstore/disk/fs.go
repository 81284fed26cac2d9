// Package disk has the file system that a store writes to, and a watch over its free space. Package memdisk has a file
// system in memory for tests, which can cut its power.
package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/protocol/durable"
)

// FS is the file system of a store. Tests replace it to cut the power.
type FS interface {
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	MkdirAll(name string, perm fs.FileMode) error
	ReadDir(name string) ([]fs.DirEntry, error)
	Rename(from, to string) error
	Link(from, to string) error
	Remove(name string) error
	RemoveAll(name string) error
	SyncDir(name string) error // makes creations, renames and removals in a directory durable
	Space(name string) (free, total int64, err error)
}

// File is an open file of an [FS].
type File interface {
	io.Reader
	io.Writer
	io.ReaderAt
	io.WriterAt
	io.Closer
	Size() (int64, error)
	Allocate(size int64) error // makes the file at least size long and reserves the space on disk
	Sync() error               // fdatasync
}

type OS struct{}

func (OS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (OS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (OS) ReadDir(name string) ([]fs.DirEntry, error)   { return os.ReadDir(name) }
func (OS) Rename(from, to string) error                 { return os.Rename(from, to) }
func (OS) Link(from, to string) error                   { return os.Link(from, to) }
func (OS) Remove(name string) error                     { return os.Remove(name) }
func (OS) RemoveAll(name string) error                  { return os.RemoveAll(name) }

func (OS) SyncDir(name string) error { return durable.SyncDir(name) }

// Space returns what is free for a process without privileges, even for root: the last blocks are reserved.
func (OS) Space(name string) (free, total int64, err error) {
	var s unix.Statfs_t
	if err := uninterrupted(func() error { return unix.Statfs(name, &s) }); err != nil {
		return 0, 0, err
	}
	return int64(s.Bavail) * blockBytes(&s), int64(s.Blocks) * blockBytes(&s), nil
}

// uninterrupted repeats a system call that a signal interrupts, which happens on FUSE and network file systems.
func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (f osFile) Allocate(size int64) error {
	have, err := f.Size()
	if err != nil || have >= size {
		return err
	}
	return allocate(f.File, size)
}

func (f osFile) Sync() error { return durable.SyncData(f.File) }
