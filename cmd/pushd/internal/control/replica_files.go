package control

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
)

// segmentDir returns the directory of a replica's segments.
func (n *Controller) segmentDir(p uint16) string { return n.dir.File(fmt.Sprintf("part/p%04d", p)) }

// bytesUnder returns the size of a directory's files. Hard links share the size of their file.
func bytesUnder(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() { // files come and go meanwhile
			return nil
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size() / max(1, int64(info.Sys().(*syscall.Stat_t).Nlink))
		}
		return nil
	})
	return bytes
}

// FreedAtStart returns the space that restoring the snapshot has freed, which the replay of the log takes again.
func (m partitionMachine) FreedAtStart() int64 { return max(0, m.bytesAtStart-bytesUnder(m.dir)) }
