//go:build !linux

package wal

import "github.com/pushd/pushd/raftstore/disk"

// directWriter leaves every frame to the ordinary path: this system has no io_uring.
type directWriter struct{}

func (*directWriter) write(*segment, []byte, int64) (done bool, err error) { return false, nil }
func (*directWriter) close()                                               {}

func awaitDirectWrites(disk.File) error { return nil }
