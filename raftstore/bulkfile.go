package raftstore

import (
	"errors"

	"github.com/pushd/pushd/raftstore/disk"
)

// bulkFile is a file that is written beside the log. A sync of the log queues behind all that the disk has been given,
// so this file is synced after every small piece.
type bulkFile struct {
	disk.File
	fs    disk.FS
	path  string
	dirty int // bytes since the last sync
}

func openBulk(fsys disk.FS, path string, flag int) (disk.File, error) {
	f, err := fsys.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return &bulkFile{File: f, fs: fsys, path: path}, nil
}

// Sync removes the file if it fails. A transfer would otherwise resume after bytes that are only in the page cache.
func (f *bulkFile) Sync() error {
	err := f.File.Sync()
	if err != nil {
		return errors.Join(err, f.fs.Remove(f.path))
	}
	return nil
}

func (f *bulkFile) Write(b []byte) (int, error) { return f.wrote(f.File.Write(b)) }

func (f *bulkFile) WriteAt(b []byte, at int64) (int, error) { return f.wrote(f.File.WriteAt(b, at)) }

func (f *bulkFile) wrote(n int, err error) (int, error) {
	if f.dirty += n; err == nil && f.dirty >= bulkSyncBytes {
		f.dirty, err = 0, f.Sync()
	}
	return n, err
}
