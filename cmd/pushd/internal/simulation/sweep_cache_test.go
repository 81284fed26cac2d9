package simulation

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/pushd/pushd/raftstore/disk"
)

// pageCache fails one sync of a data directory as Linux does: the unsynced bytes never reach the disk, but stay readable,
// and the next sync succeeds. It sees each write to the log. Other files only grow, or are cut off and written again.
type pageCache struct {
	disk.OS
	t   *testing.T
	dir string

	mu     sync.Mutex // guards what follows
	files  map[uint64]*cachedFile
	syncs  map[string]int // by kind of file, since arm
	kind   string         // of the file whose sync fails
	nth    int
	failed bool
	spared bool // its syncs neither fail nor count
}

// cachedFile stays open, so that no other file gets its inode.
type cachedFile struct {
	file   *os.File
	synced int64          // its size at the last sync
	dirty  []replaced     // in the log, since the last sync
	lost   map[int64]byte // what the disk has where it differs from the cache
}

type replaced struct {
	at  int64
	was []byte
}

func newPageCache(t *testing.T, dir string) *pageCache {
	c := &pageCache{t: t, dir: dir, files: map[uint64]*cachedFile{}, syncs: map[string]int{}}
	t.Cleanup(c.forget)
	return c
}

// arm makes the nth sync from now on of one kind of file fail.
func (c *pageCache) arm(kind string, nth int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kind, c.nth, c.syncs = kind, nth, map[string]int{}
}

// spare suspends the failure, for checks that do not restart a node.
func (c *pageCache) spare() (resume func()) {
	set := func(spared bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.spared = spared
	}
	set(true)
	return func() { set(false) }
}

func (c *pageCache) hasFailed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed
}

func (c *pageCache) counts() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.syncs)
}

// fileAt returns nil for a directory, or a file that is gone. c.mu is held.
func (c *pageCache) fileAt(path string, stat func() (fs.FileInfo, error)) *cachedFile {
	info, err := stat()
	if err != nil || info.IsDir() {
		return nil
	}
	inode := info.Sys().(*syscall.Stat_t).Ino
	if c.files[inode] == nil {
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return nil
		}
		c.files[inode] = &cachedFile{file: file, lost: map[int64]byte{}}
	}
	return c.files[inode]
}

func (f *cachedFile) size() int64 {
	info, _ := f.file.Stat()
	return info.Size()
}

// cutAt notes that the file was truncated.
func (f *cachedFile) cutAt(size int64) {
	f.synced = min(f.synced, size)
	maps.DeleteFunc(f.lost, func(at int64, _ byte) bool { return at >= size })
}

func isLogFile(path string) bool { return filepath.Base(filepath.Dir(path)) == "wal" }

// sync stands for the system call.
func (c *pageCache) sync(file *os.File) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files { // a restart syncs its log between cutting a segment off and writing it again
		if len(f.lost) > 0 {
			f.cutAt(f.size())
		}
	}
	kind := fileKind(c.dir, file.Name())
	if isLogFile(file.Name()) {
		kind = "wal/N.wal" // its name is the one that it was created under
	}
	if !c.spared {
		c.syncs[kind]++
	}
	fails := !c.failed && !c.spared && kind == c.kind && c.syncs[kind] == c.nth
	f := c.fileAt(file.Name(), file.Stat)
	if f != nil && !isLogFile(file.Name()) {
		if _, err := os.Stat(file.Name()); err == nil && filepath.Ext(file.Name()) == ".tmp" { // it was just written from its start
			f.cutAt(0)
		}
		size := f.size()
		f.dirty, f.synced = []replaced{{f.synced, make([]byte, max(0, size-f.synced))}}, size
	}
	if f != nil {
		f.writeBack(fails)
	}
	if fails {
		c.failed = true
		return syscall.EIO
	}
	return nil
}

func (f *cachedFile) writeBack(fails bool) {
	for _, write := range f.dirty {
		for i := 0; i < len(write.was) && (fails || len(f.lost) > 0); i++ {
			at := write.at + int64(i)
			if _, known := f.lost[at]; !fails {
				delete(f.lost, at)
			} else if !known {
				f.lost[at] = write.was[i]
			}
		}
	}
	f.dirty = nil
}

// drop loses the cache of a stopped node, as a reboot does.
func (c *pageCache) drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files {
		f.cutAt(f.size())
		f.writeBack(false)
		for at, was := range f.lost {
			_, err := f.file.WriteAt([]byte{was}, at)
			mustSucceed(c.t, err)
		}
		clear(f.lost)
	}
}

func (c *pageCache) forget() {
	for _, f := range c.files {
		_ = f.file.Close()
	}
}

func (c *pageCache) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	file, err := c.OS.OpenFile(name, flag, perm)
	if err != nil || flag == os.O_RDONLY {
		return file, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.fileAt(name, func() (fs.FileInfo, error) { return os.Stat(name) })
	if cached != nil && flag&os.O_TRUNC != 0 {
		cached.cutAt(0)
	}
	if cached == nil || !isLogFile(name) {
		return file, nil
	}
	return cachedLogFile{file, c, cached}, nil
}

func (*pageCache) Space(string) (free, total int64, err error) { return 1 << 40, 1 << 40, nil }

// cachedLogFile is a segment of the log, which is renamed while it is open.
type cachedLogFile struct {
	disk.File
	cache  *pageCache
	cached *cachedFile
}

func (f cachedLogFile) WriteAt(b []byte, at int64) (int, error) {
	was := make([]byte, len(b))
	_, _ = f.ReadAt(was, at) // bytes beyond the end were zero
	f.cache.mu.Lock()
	f.cached.dirty = append(f.cached.dirty, replaced{at, was})
	f.cache.mu.Unlock()
	return f.File.WriteAt(b, at)
}
