package datawatch

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/pushd/pushd/raftstore/wal"
)

// The layout of a data directory.
const (
	identityFile = "node.json"
	logDir       = "wal"
	snapshotDir  = "raft"
	eventDir     = "part"
)

// Watch knows the files of one data directory. It is not safe for concurrent use.
type Watch struct {
	path string

	// These stay open, so that no new file can get their inode numbers. Their names are their paths.
	dirs    map[string]*os.File
	segment *os.File // nil until one was seen
}

// New records the files that a data directory has now.
func New(path string) *Watch {
	w := &Watch{path: path, dirs: map[string]*os.File{}}
	w.addDirs()
	w.advanceSegment()
	return w
}

// Wait returns the path of a file that is lost, or "" when ctx ends. It does not return while the disk hangs.
func (w *Watch) Wait(ctx context.Context) (lost string) {
	for misses := 0; misses < lostLooks; {
		select {
		case <-ctx.Done():
			return ""
		case <-time.After(lookPeriod):
		}
		lost = w.Look()
		misses++
		if lost == "" {
			misses = 0
		}
	}
	return lost
}

// Close closes the watched files.
func (w *Watch) Close() {
	for _, dir := range w.dirs {
		_ = dir.Close()
	}
	_ = w.segment.Close() // safe for nil
}

// Look returns the path of a file that is missing or replaced, or "". One look is conclusive only once the node has stopped.
func (w *Watch) Look() string {
	for _, path := range w.dirPaths() {
		if isLost(w.dirs[path]) {
			return path
		}
	}
	identity := filepath.Join(w.path, identityFile)
	if _, err := os.Stat(identity); isAbsent(err) {
		return identity
	}
	w.addDirs()
	listed := w.advanceSegment()
	if listed && isLost(w.segment) {
		return w.segment.Name()
	}
	return ""
}

func (w *Watch) dirPaths() []string {
	return []string{w.path, filepath.Join(w.path, logDir), filepath.Join(w.path, snapshotDir), filepath.Join(w.path, eventDir)}
}

// addDirs starts to watch the directories that have their first file. The node creates an empty one again when it needs it.
func (w *Watch) addDirs() {
	for _, path := range w.dirPaths() {
		if w.dirs[path] != nil || !holdsFile(path) {
			continue
		}
		dir, err := os.Open(path)
		if err == nil {
			w.dirs[path] = dir
		}
	}
}

// advanceSegment moves on to the newest segment, since the node removes older ones. It returns false if it cannot
// tell whether there is a newer one.
func (w *Watch) advanceSegment() bool {
	dir := filepath.Join(w.path, logDir)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !wal.IsSegmentName(e.Name()) })
	if len(entries) == 0 {
		return true
	}
	newest := filepath.Join(dir, entries[len(entries)-1].Name()) // the names of segments sort by age
	if w.segment != nil && newest <= w.segment.Name() {
		return true
	}
	segment, err := os.Open(newest)
	if err != nil {
		return false
	}
	_ = w.segment.Close() // safe for nil
	w.segment = segment
	return true
}

// isLost reports whether the path of an open file leads to nothing, or to another file. It is false for nil.
func isLost(f *os.File) bool {
	if f == nil {
		return false
	}
	found, err := os.Stat(f.Name())
	if err != nil {
		return isAbsent(err)
	}
	held, err := f.Stat()
	return err == nil && !os.SameFile(found, held)
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// holdsFile reports whether there is anything but directories below a path.
func holdsFile(path string) bool {
	entries, _ := os.ReadDir(path) // the next look tries again
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return !e.IsDir() || holdsFile(filepath.Join(path, e.Name()))
	})
}
