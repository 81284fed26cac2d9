package wal

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
)

// Log is the write-ahead log of a node. Records of all groups are collected in the pending frame. The writer goroutine
// writes and syncs one frame at a time, so a valid frame proves that all frames before it were synced.
type Log struct {
	dir          string
	fs           disk.FS
	segmentBytes int64
	trailing     int64 // bytes of log that a group keeps before a snapshot, for followers that lag
	onFatal      func(error)
	onSync       func(took time.Duration)
	disk         *disk.Space
	unapplied    func() int64 // see [Options.Unapplied]

	noting sync.Mutex // guards newest, and its file
	newest uint64     // number in newestFile

	synced    atomic.Uint64             // number of the newest durable frame
	poisoned  atomic.Bool               // a write or sync has failed
	dropped   atomic.Bool               // see HoldsDropped
	syncStart atomic.Pointer[time.Time] // when the sync under way began; nil between syncs
	lastHung  atomic.Bool               // the last sync took longer than stallAfter
	stall     stallClock
	tails     tailBudget

	mu        sync.Mutex // guards what follows
	moved     *sync.Cond // signals changes of synced, err and leaving
	queue     []*frame   // frames to write; the last one still takes records
	queued    int64      // their bytes
	unwritten int64      // bytes of the last segment after the newest durable frame
	free      [][]byte   // buffers for frames
	sequence  uint64     // of the newest frame
	waiters   []waiter   // in order of lsn
	groups    map[uint16]*GroupLog
	segments  []*segment // oldest first; the last is written to
	gaps      gaps       // lost frames that recovery has found
	err       error      // why the wal failed or closed
	leaving   bool       // the transport is closed, so Wait may return errors

	wake    chan struct{} // capacity 1
	closing chan struct{}
	done    chan struct{} // the writer has returned
	pool    *segmentPool
	pressed func()   // called by the writer when there are too many segments
	offset  int64    // owned by the writer: end of the last frame in the last segment
	idle    bool     // owned by the writer: the last frame was a marker
	before  []uint16 // owned by the writer: groups with records in the last frame
	names   []byte   // owned by the writer: before, encoded
}

// frame is a list of records that are written and synced together.
type frame struct {
	lsn    uint64
	buf    []byte // frameHeaderSize free bytes, then records
	placed []placement
	groups []uint16 // groups of the records; some may be there twice
	rotate bool     // begin the next segment with this frame, if that is prepared
}

// placement is the place of an entry in a frame.
type placement struct {
	log    *GroupLog
	index  uint64
	lsn    uint64 // of the frame that first had the entry: a copy is in a later one
	offset int64  // from the start of the payload
}

type waiter struct {
	lsn uint64
	fn  func()
}

// pending returns the frame for the next record, which has n bytes and belongs to a group. w.mu is held.
func (w *Log) pending(n int, group uint16) *frame {
	f := w.openFrame(n)
	if k := len(f.groups); k == 0 || f.groups[k-1] != group {
		f.groups = append(f.groups, group)
	}
	return f
}

func (w *Log) openFrame(n int) *frame {
	if len(w.queue) > 0 {
		f := w.queue[len(w.queue)-1]
		if len(f.buf)+n <= maxFrameBytes {
			return f
		}
	}
	w.sequence++
	f := &frame{lsn: w.sequence}
	if k := len(w.free); k > 0 {
		f.buf, w.free = w.free[k-1], w.free[:k-1]
	}
	f.buf = append(f.buf[:0], make([]byte, frameHeaderSize)...)
	w.queue = append(w.queue, f)
	return f
}

// addEntry adds an entry to the pending frame. For a copy, old is the frame that first had the entry.
func (w *Log) addEntry(kind recordKind, l *GroupLog, e *Entry, old uint64) (lsn uint64, size int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.pending(int(entrySize(e)), l.ID)
	p := placement{log: l, index: e.Index, lsn: f.lsn, offset: int64(len(f.buf) - frameHeaderSize)}
	if kind == recordCopy {
		p.lsn = old
	}
	before := len(f.buf)
	f.buf = appendEntryRecord(f.buf, kind, l.ID, e)
	f.placed = append(f.placed, p)
	size = int64(len(f.buf) - before)
	w.queued += size
	return f.lsn, size
}

func (w *Log) addIndex(kind recordKind, l *GroupLog, index uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.pending(recordHeaderSize+8, l.ID)
	f.buf = appendIndexRecord(f.buf, kind, l.ID, index)
	return f.lsn
}

// Kick wakes the writer, which writes the pending frame. Adding a record does not, so that many records cost one
// wake-up.
func (w *Log) Kick() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// crowded reports whether too many bytes wait for the disk, so that appending must wait, too.
func (w *Log) crowded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued > maxQueuedBytes
}

// Wait returns when a frame is durable. If the log has failed, it returns the error only after Leave: until the
// transport is closed, the callers must not go on.
func (w *Log) Wait(lsn uint64) error {
	if w.synced.Load() >= lsn {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.synced.Load() < lsn && (w.err == nil || !w.leaving) {
		w.moved.Wait()
	}
	if w.synced.Load() >= lsn {
		return nil
	}
	return w.err
}

func (w *Log) Failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}

// WhenSynced calls fn when a frame is durable: at once, or on the writer goroutine. So fn must not block.
func (w *Log) WhenSynced(lsn uint64, fn func()) {
	if w.synced.Load() < lsn {
		w.mu.Lock()
		if w.synced.Load() < lsn {
			w.waiters = append(w.waiters, waiter{lsn, fn})
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
	}
	fn()
}

// Healthy returns an error if the disk has failed or hangs. A leader on this node must then look dead to its followers
// (hashicorp/raft#503, #666). A sync that follows a hung one counts as hung from its start, or a disk whose syncs all take
// a little too long would never look so for as long as an election takes.
func (w *Log) Healthy() error {
	if start := w.syncStart.Load(); start != nil && (w.lastHung.Load() || time.Since(*start) > stallAfter) {
		return fmt.Errorf("%w: a sync takes more than %v", ErrDisk, stallAfter)
	}
	if w.poisoned.Load() {
		return w.Failed()
	}
	return nil
}

// run is the writer goroutine.
func (w *Log) run() {
	defer close(w.done)
	marker := time.NewTimer(markerIdle)
	defer marker.Stop()
	for {
		f := w.take(marker)
		if f == nil {
			return
		}
		if err := w.write(f); err != nil {
			w.poison(fmt.Errorf("%w: %w", ErrDisk, err))
			return
		}
		w.publish(f)
		w.sweepTails()
		w.reclaim()
		runtime.Gosched() // goroutines that waited for the sync may add to the next frame: fewer syncs
	}
}

// take waits for a frame. If none comes for a while, it returns an empty one, the marker: it proves that the last frame
// was synced. Otherwise damage to the last frame would look like an incomplete write. take returns nil when the log
// closes and nothing is pending.
func (w *Log) take(marker *time.Timer) *frame {
	marker.Reset(markerIdle)
	for {
		if f := w.pop(false); f != nil {
			w.idle = false
			return f
		}
		select {
		case <-w.wake:
			runtime.Gosched() // let other goroutines add to this frame
		case <-marker.C:
			if !w.idle || w.Stall().Slow() { // further markers show when a slow disk has recovered
				w.idle = true
				return w.pop(true)
			}
		case <-w.closing:
			f := w.pop(false)
			if f == nil && !w.idle {
				w.idle = true
				return w.pop(true)
			}
			return f
		}
	}
}

// pop removes the oldest frame from the queue. If marker is true and the queue is empty, it returns an empty frame.
func (w *Log) pop(marker bool) *frame {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return nil
	}
	if len(w.queue) == 0 && marker {
		w.openFrame(0)
	}
	if len(w.queue) == 0 {
		return nil
	}
	f := w.queue[0]
	w.queue = slices.Delete(w.queue, 0, 1)
	return f
}

// write writes and syncs a frame, in a new segment if it does not fit into the current one.
func (w *Log) write(f *frame) error {
	w.stall.begin(time.Now())
	defer func() { w.stall.end(time.Now()) }()
	s := w.current()
	if w.offset+frameSize(len(f.buf)-frameHeaderSize+recordHeaderSize+2*len(w.before)) > s.size || f.rotate && w.pool.hasReady(s.number+1) {
		var err error
		if s, err = w.rotate(f); err != nil {
			return err
		}
	}
	w.names = appendGroups(w.names[:0], w.before)
	f.buf = appendRecord(f.buf, recordBefore, 0, w.names)
	f.buf = sealFrame(f.buf, s.salt, f.lsn)
	began := time.Now()
	w.syncStart.Store(&began)
	defer w.syncStart.Store(nil)
	if err := w.commit(s, f.buf); err != nil {
		return fmt.Errorf("write and sync %d bytes to %s: %w", len(f.buf), s.path, err)
	}
	took := time.Since(began)
	w.lastHung.Store(took > stallAfter)
	w.onSync(took)
	for i := range f.placed {
		f.placed[i].offset += w.offset + frameHeaderSize
	}
	w.offset += int64(len(f.buf))
	w.before = sortedGroups(f.groups)
	if w.offset > s.size/4 {
		w.pool.prepare(s.number + 1)
	}
	return nil
}

// commit makes a frame durable at the end of the log.
func (w *Log) commit(s *segment, frame []byte) error {
	if _, err := s.file.WriteAt(frame, w.offset); err != nil {
		return err
	}
	return s.file.Sync()
}

func (w *Log) current() *segment {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.segments[len(w.segments)-1]
}

// rotate begins the next segment. It puts the state of all groups in front of the records of the first frame.
func (w *Log) rotate(f *frame) (*segment, error) {
	s, err := w.pool.next(w.current().number + 1)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	w.segments = append(w.segments, s)
	groups := slices.Collect(maps.Values(w.groups))
	pressed := len(w.segments) > maxWALSegments
	w.mu.Unlock()
	w.offset = segmentHeaderSize
	buf := make([]byte, frameHeaderSize, len(f.buf)+len(groups)*256)
	slices.SortFunc(groups, func(a, b *GroupLog) int { return int(a.ID) - int(b.ID) })
	for _, l := range groups {
		f.groups = append(f.groups, l.ID)
		st := l.state()
		buf = appendStateRecord(buf, l.ID, st, slices.Sorted(maps.Keys(st.kv)))
	}
	shift := int64(len(buf) - frameHeaderSize)
	for i := range f.placed {
		f.placed[i].offset += shift
	}
	f.buf = append(buf, f.buf[frameHeaderSize:]...)
	if pressed {
		w.pressed()
	}
	return s, nil
}

// publish tells all waiting goroutines that a frame is durable.
func (w *Log) publish(f *frame) {
	s := w.current()
	for i := 0; i < len(f.placed); {
		l := f.placed[i].log
		l.mu.Lock()
		for ; i < len(f.placed) && f.placed[i].log == l; i++ {
			l.place(f.placed[i], s)
		}
		l.trimTail()
		l.mu.Unlock()
	}
	w.mu.Lock()
	w.synced.Store(f.lsn)
	w.unwritten = s.size - w.offset
	w.queued = max(0, w.queued-int64(len(f.buf)))
	if len(w.queue) == 0 {
		w.queued = 0
	}
	if len(w.free) < 4 && cap(f.buf) <= maxFrameBytes {
		w.free = append(w.free, f.buf)
	}
	var ready []waiter
	w.waiters = slices.DeleteFunc(w.waiters, func(x waiter) bool {
		if x.lsn <= f.lsn {
			ready = append(ready, x)
		}
		return x.lsn <= f.lsn
	})
	w.moved.Broadcast()
	w.mu.Unlock()
	for _, x := range ready {
		x.fn()
	}
}

// poison stops the log for good after a failed write or sync. Options.Fatal is called once, at the end.
func (w *Log) poison(err error) {
	w.mu.Lock()
	first := w.err == nil
	if first {
		w.err = err
		w.poisoned.Store(true)
	}
	w.moved.Broadcast()
	w.mu.Unlock()
	if first {
		w.onFatal(err)
	}
}

// Leave lets Wait return errors. It is called when the transport is closed.
func (w *Log) Leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leaving = true
	w.waiters = nil
	w.moved.Broadcast()
}

// Close writes the pending frames and a marker, and closes the files.
func (w *Log) Close() error {
	close(w.closing)
	<-w.done
	w.mu.Lock()
	w.err = cmp.Or(w.err, ErrClosed)
	w.moved.Broadcast()
	w.mu.Unlock()
	w.pool.close()
	for _, s := range w.segments {
		if err := s.file.Close(); err != nil {
			return fmt.Errorf("close %s: %w", s.path, err)
		}
	}
	return nil
}

func (w *Log) Group(id uint16) *GroupLog {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.groups[id]
}

// Join adds a group to the log.
func (w *Log) Join(l *GroupLog) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups[l.ID] = l
}

// Drop removes a group from the log, durably.
func (w *Log) Drop(id uint16) error {
	l := w.Group(id)
	if l == nil {
		return w.dropLost(id)
	}
	l.mu.Lock()
	w.mu.Lock()
	delete(w.groups, id)
	lsn := w.addDropped(id)
	w.mu.Unlock()
	l.cutSuffix(l.first)
	l.mu.Unlock()
	w.Kick()
	return w.Wait(lsn)
}

// addDropped adds the record that a group was dropped. w.mu is held.
func (w *Log) addDropped(id uint16) (lsn uint64) {
	f := w.pending(recordHeaderSize, id)
	f.buf = appendRecord(f.buf, recordDropped, id)
	w.dropped.Store(true)
	return f.lsn
}

// Size returns how many bytes wait to be written, and how many segments there are.
func (w *Log) Size() (queued int64, segments int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued, len(w.segments)
}

// GroupIDs returns the ids of the groups in the log, in order.
func (w *Log) GroupIDs() []uint16 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.groups))
}
