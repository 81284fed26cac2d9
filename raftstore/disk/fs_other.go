//go:build !linux

package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate makes a file longer, but reserves no space. If the disk is full later, writing the log fails and the node
// stops.
func allocate(f *os.File, size int64) error { return f.Truncate(size) }

// blockBytes returns the unit of the block counts.
func blockBytes(s *unix.Statfs_t) int64 { return int64(s.Bsize) }
