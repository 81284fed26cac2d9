package wal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pushd/pushd/protocol/durable"
	"github.com/pushd/pushd/raftstore/disk"
)

const (
	MinSegmentBytes = 4 << 10

	segmentSuffix = ".wal"
	freeSuffix    = ".free" // emptied, to be used again
	nextName      = "next.tmp"
)

// segment is one file of the log. Each use of a file has a new salt.
type segment struct {
	number uint64
	salt   uint64
	path   string
	size   int64
	file   disk.File
	live   atomic.Int64 // entries that are stored here
	header error        // why the header can not be read
	damage error        // damage found at start
	freeAt uint64       // owned by the writer: the segment may be freed once this frame is durable; 0 while it holds entries

	recycled bool // the file has bytes of an earlier segment; known only for segments made since Open

	liveBytes atomic.Int64 // of the records of the live entries
}

func (s *segment) addEntry(size int64) {
	s.live.Add(1)
	s.liveBytes.Add(size)
}

func (s *segment) removeEntry(size int64) {
	s.liveBytes.Add(-size)
	s.live.Add(-1)
}

func segmentName(number uint64) string { return fmt.Sprintf("%016x%s", number, segmentSuffix) }

// IsSegmentName reports whether the log takes a file of its directory for a segment. It ignores files with other names.
func IsSegmentName(name string) bool {
	_, ok := parseSegmentName(name)
	return ok
}

func parseSegmentName(name string) (uint64, bool) {
	hex, ok := strings.CutSuffix(name, segmentSuffix)
	if !ok || len(hex) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(hex, 16, 64)
	return n, err == nil
}

// reclaim frees the oldest segments that hold no entries. The records that dropped or moved the entries may still be
// pending. So a segment is freed only when everything that was pending when it was found empty is durable.
func (w *Log) reclaim() {
	synced := w.synced.Load()
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.segments) > 1 && len(w.gaps.list) == 0 { // a damaged group's records may be the only ones
		s := w.segments[0]
		if s.live.Load() > 0 {
			s.freeAt = 0
			return
		}
		if s.freeAt == 0 {
			s.freeAt = w.sequence
		}
		if s.freeAt > synced || !w.pool.freeLater(s) {
			return
		}
		w.segments = w.segments[1:]
	}
}

// Oldest returns the oldest segment if there are too many.
func (w *Log) Oldest() (*segment, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.segments[0], len(w.segments) > maxWALSegments
}

// segmentPool prepares the next segment and frees old ones in a goroutine of its own, so that the writer need not wait.
type segmentPool struct {
	w     *Log
	jobs  chan poolJob
	ready chan prepared
	done  chan struct{}

	asked uint64 // owned by the writer: number of the last segment that was requested

	needed     atomic.Uint64 // number of the last segment that the writer has had to have
	allocating atomic.Bool   // a new file may be taking its space
	postponed  atomic.Bool   // the next segment fits on the disk, but waits for accepted commands
	made       atomic.Uint64 // number of the newest segment that was made since Open
	reuseFrom  atomic.Uint64 // files of segments with lower numbers are not recycled

	// Owned by the goroutine:
	free    []*segment // oldest first
	due     uint64     // number of a requested segment that is still to be made; 0 if there is none
	unnoted *segment   // has its name, but newestFile lacks its number
}

// poolJob is a task of the pool. The zero value only wakes it.
type poolJob struct {
	prepare uint64   // prepare the segment with this number, or
	free    *segment // free this segment
}

type prepared struct {
	segment *segment
	err     error
}

func newSegmentPool(w *Log) *segmentPool {
	return &segmentPool{w: w, jobs: make(chan poolJob, 64), ready: make(chan prepared, 1), done: make(chan struct{})}
}

func (sp *segmentPool) run() {
	defer close(sp.done)
	for {
		j, open := sp.nextJob()
		if !open {
			return
		}
		var err error
		if j.free != nil {
			err = sp.retire(j.free)
		}
		if err = errors.Join(err, sp.removeSpares()); err != nil {
			sp.w.poison(fmt.Errorf("%w: %w", ErrDisk, err))
		}
		sp.due = max(sp.due, j.prepare)
		if sp.due != 0 {
			sp.makeDue()
		}
	}
}

// makeDue makes the requested segment. One that the writer can wait for is postponed while accepted commands need its
// space. If it does not fit, it takes the place of the reserve file or fails without an attempt, since on ext4 a failed
// allocation takes all the free space for a moment.
func (sp *segmentPool) makeDue() {
	grows := len(sp.free) == 0 && sp.unnoted == nil
	early := grows && sp.due > sp.needed.Load()
	lacksRoom := early && !sp.fits()
	if lacksRoom && !sp.w.disk.HasReserve() {
		sp.postponed.Store(false)
		sp.finishDue(nil, syscall.ENOSPC)
		return
	}
	sp.allocating.Store(grows) // first, so that either a new command sees this, or crowdsOutCommands sees the command
	postponed := early && sp.crowdsOutCommands()
	sp.postponed.Store(postponed)
	if postponed {
		sp.allocating.Store(false)
		return
	}
	if lacksRoom {
		sp.w.disk.RemoveReserve(syscall.ENOSPC)
	}
	s, err := sp.makeWithReserve(sp.due)
	sp.allocating.Store(false) // before the writer goes on, or its next command could still be refused
	sp.finishDue(s, err)
}

// finishDue passes the requested segment to the writer, or the reason why there is none.
func (sp *segmentPool) finishDue(s *segment, err error) {
	sp.due = 0
	sp.ready <- prepared{s, err}
}

// fits reports whether the free space holds a new segment. If the file system cannot tell, it does.
func (sp *segmentPool) fits() bool {
	free, least := sp.w.disk.Free()
	return least == 0 || free >= sp.w.segmentBytes
}

// crowdsOutCommands reports whether a new segment fits on the disk, but only in space that accepted commands need.
func (sp *segmentPool) crowdsOutCommands() bool {
	unapplied := sp.w.unapplied()
	free, _ := sp.w.disk.Free() // last, so that a command that is being applied counts twice rather than not at all
	left := free - sp.w.segmentBytes
	return unapplied > 0 && left >= 0 && left < unapplied+sp.w.segmentBytes/cushionPart
}

// nextJob waits for a job. What depends on the free space is checked regularly, even if the log is idle.
func (sp *segmentPool) nextJob() (j poolJob, open bool) {
	var look <-chan time.Time
	if sp.due != 0 {
		look = time.After(roomLook)
	} else if len(sp.free) > fewSpares {
		look = time.After(spareLook)
	}
	select {
	case j, open = <-sp.jobs:
		return j, open
	case <-look:
		return poolJob{}, true
	}
}

// spareLimit returns how many freed files may be kept. Most of them give way long before any event does.
func (sp *segmentPool) spareLimit() int {
	free, least := sp.w.disk.Free()
	if least == 0 || free >= 4*least+spareSegments*sp.w.segmentBytes {
		return spareSegments
	}
	return fewSpares
}

// makeWithReserve makes a segment. If the disk is full, it removes the reserve file and tries again.
func (sp *segmentPool) makeWithReserve(number uint64) (*segment, error) {
	s, err := sp.make(number, true)
	if err != nil && sp.w.disk.RemoveReserve(err) {
		s, err = sp.make(number, true)
	}
	return s, err
}

// prepare requests a segment, which next returns.
func (sp *segmentPool) prepare(number uint64) {
	if sp.asked < number {
		sp.asked = number
		sp.jobs <- poolJob{prepare: number}
	}
}

// next returns the requested segment. If preparing it failed earlier, it is tried again. On a full disk that is repeated
// briefly, since another writer may hold the last space until its own write fails, or be removing the reserve file.
func (sp *segmentPool) next(number uint64) (*segment, error) {
	sp.needed.Store(number)
	sp.prepare(number)
	sp.jobs <- poolJob{} // an earlier request may be waiting for room
	p := <-sp.ready
	again := func() prepared {
		sp.jobs <- poolJob{prepare: number}
		return <-sp.ready
	}
	if p.err != nil {
		p = again()
	}
	for try := 0; try < fullDiskTries && durable.IsFull(p.err); try++ {
		time.Sleep(roomLook)
		p = again()
	}
	return p.segment, p.err
}

// freeLater has the pool free a segment. If the pool is busy it returns false, and the writer tries again after the
// next frame.
func (sp *segmentPool) freeLater(s *segment) bool {
	select {
	case sp.jobs <- poolJob{free: s}:
		return true
	default:
		return false
	}
}

// close ends the goroutine and closes the files it holds. The writer has returned.
func (sp *segmentPool) close() {
	close(sp.jobs)
	<-sp.done
	for _, s := range sp.free {
		_ = s.file.Close()
	}
	if sp.unnoted != nil {
		_ = sp.unnoted.file.Close()
	}
	select {
	case p := <-sp.ready:
		if p.segment != nil {
			_ = p.segment.file.Close()
		}
	default:
	}
}

// make creates a segment and notes its number. A second attempt keeps a file that already has its name: to the node, a
// replaced segment means lost data.
func (sp *segmentPool) make(number uint64, fill bool) (s *segment, err error) {
	if sp.unnoted == nil {
		sp.unnoted, err = sp.create(number, fill)
		if err != nil {
			return nil, err
		}
	}
	err = sp.w.noteNewest(number)
	if err != nil {
		return nil, err
	}
	s, sp.unnoted = sp.unnoted, nil
	sp.made.Store(number)
	return s, nil
}

// create writes a segment under a temporary name, and renames it when its header is durable. So a segment with a bad
// header is damaged, not unfinished.
func (sp *segmentPool) create(number uint64, fill bool) (*segment, error) {
	s := &segment{number: number, salt: newSalt(), path: sp.w.segmentPath(number), size: sp.w.segmentBytes}
	tmp := filepath.Join(sp.w.dir, nextName)
	if err := sp.open(s, tmp, fill); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", s.path, err)
	}
	header := appendSegmentHeader(nil, segmentHeader{number: number, salt: s.salt})
	if _, err := s.file.WriteAt(header, 0); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", s.path, err)
	}
	if err := s.file.Sync(); err != nil {
		return nil, fmt.Errorf("prepare %s: %w", s.path, err)
	}
	if err := sp.w.fs.Rename(tmp, s.path); err != nil {
		return nil, err
	}
	if err := sp.w.fs.SyncDir(sp.w.dir); err != nil {
		return nil, err
	}
	return s, nil
}

// open uses a freed file, whose blocks are written already, or creates one and writes its blocks. If blocks were never
// written, each sync would have to wait for the journal of the file system, too.
func (sp *segmentPool) open(s *segment, tmp string, fill bool) error {
	if len(sp.free) > 0 {
		old := sp.free[0]
		sp.free = sp.free[1:]
		s.file, s.size, s.recycled = old.file, max(old.size, s.size), true
		return sp.w.fs.Rename(old.path, tmp)
	}
	var err error
	if s.file, err = sp.w.fs.OpenFile(tmp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
		return err
	}
	if err := s.file.Allocate(s.size); err != nil {
		return errors.Join(err, s.file.Close(), sp.w.fs.Remove(tmp)) // on ext4, the file has taken all the free space
	}
	if !fill {
		return nil
	}
	zeros := make([]byte, min(s.size, 256<<10))
	for at := int64(0); at < s.size; at += int64(len(zeros)) {
		if at > 0 && at%fillSyncBytes == 0 {
			if err := s.file.Sync(); err != nil {
				return errors.Join(err, s.file.Close())
			}
		}
		if _, err := s.file.WriteAt(zeros[:min(int64(len(zeros)), s.size-at)], at); err != nil {
			return err
		}
	}
	return nil
}

// retire removes a segment from the log and keeps its file for reuse. Renames become durable in the order of the
// segments, so that a crash leaves no gap between them.
func (sp *segmentPool) retire(s *segment) error {
	freed := &segment{number: s.number, path: strings.TrimSuffix(s.path, segmentSuffix) + freeSuffix, size: s.size, file: s.file}
	if err := sp.w.fs.Rename(s.path, freed.path); err != nil {
		return err
	}
	if err := sp.w.fs.SyncDir(sp.w.dir); err != nil {
		return err
	}
	sp.free = append(sp.free, freed)
	return nil
}

func newSalt() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}
