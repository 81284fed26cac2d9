package simulation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
)

// runawayBytes of log fail the disk. A loop that only writes would never let virtual time advance.
const runawayBytes = 128 * mib

// writes are the bytes that a node has written, by purpose.
type writes struct {
	log       int64 // with the zeros of new segments
	snapshots int64 // with the files that it has received
	stored    int64 // segments and their indexes
	copied    int64 // the same, by compaction
}

func (w writes) total() int64 { return w.log + w.snapshots + w.stored + w.copied }

// diskUse is the size of a node's files.
type diskUse struct{ log, snapshots, segments int64 }

func (u diskUse) total() int64 { return u.log + u.snapshots + u.segments }

// meter is a disk that counts writes, and that can run out of space.
//
// Partitions write their segments past the [disk.FS], so the meter reads the sizes of those files. They only grow, and
// none disappears between two measurements: a snapshot precedes the removal of a replaced file, and events outlast a step.
type meter struct {
	dir  string
	size int64 // 0: unlimited

	mu       sync.Mutex // guards what follows
	foreign  int64      // of another program
	written  writes
	used     diskUse
	grown    int64 // bytes that files have gained since the measurement
	measured time.Time
	snapshot time.Time        // when the last one began; files come and go then
	largest  map[string]int64 // by path, of the partitions' files
}

// read measures the files now.
func (m *meter) read() (writes, diskUse) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.measure()
	return m.written, m.used
}

// leave has another program take all but some bytes.
func (m *meter) leave(free int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.measure()
	m.foreign = max(0, m.size-m.used.total()-free)
}

// measure updates the use of the disk and the writes of partitions. m.mu is held.
func (m *meter) measure() {
	m.used = diskUse{
		log:       bytesUnder(filepath.Join(m.dir, "wal")),
		snapshots: bytesUnder(filepath.Join(m.dir, "raft")),
	}
	reserve, err := os.Stat(filepath.Join(m.dir, "reserve.bin"))
	if err == nil {
		m.used.log += reserve.Size()
	}
	m.used.segments = m.measureSegments(filepath.Join(m.dir, "part"))
	m.grown, m.measured = 0, time.Now()
}

// measureSegments counts the growth of the partitions' files below a directory, and returns their size. m.mu is held.
func (m *meter) measureSegments(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(path) != ".tmp" {
			bytes += m.measureFile(path, entry)
		}
		return nil
	})
	return bytes
}

func (m *meter) measureFile(path string, entry fs.DirEntry) (size int64) {
	info, err := entry.Info()
	if err != nil {
		return 0 // it was removed meanwhile
	}
	growth := max(0, info.Size()-m.largest[path])
	m.largest[path] += growth
	if strings.Contains(entry.Name(), "-") {
		m.written.copied += growth
	} else {
		m.written.stored += growth
	}
	return info.Size()
}

// noteSnapshot measures the partition of a group's directory, whose replaced files are about to be removed.
func (m *meter) noteSnapshot(group string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id, _ := strconv.Atoi(strings.TrimPrefix(group, "g"))
	m.measureSegments(filepath.Join(m.dir, "part", fmt.Sprintf("p%04d", id-1))) // group 0 is the catalog
	m.snapshot = time.Now()
}

// free returns the free bytes as of the last measurement. m.mu is held.
func (m *meter) free() int64 { return max(0, m.size-m.foreign-m.used.total()-m.grown) }

// charge counts a write, or refuses it if the growth of its file does not fit.
func (m *meter) charge(counter *int64, bytes, growth int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.written.log > runawayBytes {
		return errors.New("the node writes to its log without end")
	}
	if m.size > 0 && growth > m.free() {
		m.measure()
		if growth > m.free() {
			return syscall.ENOSPC
		}
	}
	*counter += bytes
	m.grown += max(0, growth)
	return nil
}

// meteredFS is the file system of a node's Raft store.
type meteredFS struct {
	disk.FS
	*meter
}

func (f meteredFS) Space(name string) (free, total int64, err error) {
	if f.size == 0 {
		return f.FS.Space(name)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if age := time.Since(f.measured); age >= 2*time.Second || age > 0 && !f.measured.After(f.snapshot) {
		f.measure()
	}
	return f.free(), f.size, nil
}

func (f meteredFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(name, filepath.Join(f.dir, "raft")) {
		return meteredFile{file, f.meter, &f.written.log}, nil
	}
	if flag&os.O_CREATE != 0 && strings.Contains(name, ".state") {
		f.noteSnapshot(filepath.Base(filepath.Dir(name)))
	}
	return meteredFile{file, f.meter, &f.written.snapshots}, nil
}

type meteredFile struct {
	disk.File
	meter   *meter
	counter *int64 // in the meter
}

// reach charges for a write that ends at an offset.
func (f meteredFile) reach(end, bytes int64) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	return f.meter.charge(f.counter, bytes, end-size)
}

func (f meteredFile) Allocate(size int64) error {
	err := f.reach(size, 0)
	if err != nil {
		return err
	}
	return f.File.Allocate(size)
}

func (f meteredFile) WriteAt(b []byte, at int64) (int, error) {
	err := f.reach(at+int64(len(b)), int64(len(b)))
	if err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, at)
}

func (f meteredFile) Write(b []byte) (int, error) {
	err := f.meter.charge(f.counter, int64(len(b)), int64(len(b)))
	if err != nil {
		return 0, err
	}
	return f.File.Write(b)
}
