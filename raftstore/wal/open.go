package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
)

// Options configure a log.
type Options struct {
	Dir           string // wal/ is made below it
	FS            disk.FS
	Disk          *disk.Space // of Dir
	SegmentBytes  int64       // size of a segment
	TrailingBytes int64       // bytes of log that a group keeps before a snapshot, for followers that lag

	// Rebuild decides whether the log may be opened without its newest segment: an error refuses. nil refuses, too.
	Rebuild func(damage error) error
	// Accept decides about all damage that the replay has found, before any segment changes: an error refuses. nil accepts.
	Accept func(*Damage) error

	Fatal      func(error)              // called once, when a write or sync failed: the node must stop
	Synced     func(took time.Duration) // called after each sync with the time that writing and syncing took; must not block; nil: it is not measured
	Crowded    func()                   // called when there are too many segments; must not block
	Unapplied  func() int64             // returns the disk space that applying accepted commands will take; must not wait for the log; nil: none
	SurveyOnly bool                     // leave damage as it is, and only report it
}

// Open opens or creates the log in o.Dir/wal and replays it.
func Open(o Options) (*Log, error) {
	if o.Synced == nil {
		o.Synced = func(time.Duration) {}
	}
	if o.Unapplied == nil {
		o.Unapplied = func() int64 { return 0 }
	}
	w := &Log{
		dir: filepath.Join(o.Dir, "wal"), fs: o.FS, segmentBytes: o.SegmentBytes, trailing: o.TrailingBytes, onFatal: o.Fatal, onSync: o.Synced, pressed: o.Crowded,
		groups: map[uint16]*GroupLog{}, idle: true, disk: o.Disk, unapplied: o.Unapplied,
		wake: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{}),
	}
	w.moved = sync.NewCond(&w.mu)
	w.pool = newSegmentPool(w)
	if err := w.recover(o); err != nil {
		for _, s := range w.segments {
			_ = s.file.Close()
		}
		return nil, err
	}
	w.unwritten = w.current().size - w.offset
	w.disk.Measure(time.Now())
	go w.pool.run()
	go w.run()
	return w, nil
}

// recover reads the log. It changes no segment before o has accepted the damage, so that putting a file back undoes it.
func (w *Log) recover(o Options) error {
	if err := w.openSegments(o.SurveyOnly); err != nil {
		return err
	}
	missing := w.missingNewest()
	err := o.mayLack(missing, len(w.segments))
	if err != nil {
		return err
	}
	if len(w.segments) == 0 && missing == nil {
		return w.create()
	}
	r := newRecovery(w)
	err = r.replay(missing)
	if err != nil {
		return err
	}
	if damage := w.Damage(); damage != nil && o.Accept != nil {
		err = o.Accept(damage)
	}
	switch {
	case err != nil:
		return err
	case len(w.segments) == 0:
		return w.create()
	case o.SurveyOnly:
		return nil
	}
	return w.resume(r)
}

// mayLack returns an error unless the log may be opened after this result of [Log.missingNewest].
func (o *Options) mayLack(missing error, segments int) error {
	switch {
	case !errors.Is(missing, ErrDamaged): // such as a denied access, which says nothing about the segments
		return missing
	case o.SurveyOnly && segments > 0: // the log is only looked at
		return nil
	case o.SurveyOnly, o.Rebuild == nil:
		return missing
	}
	return o.Rebuild(missing)
}

// resume prepares the files for the writer, which continues after the last valid frame.
func (w *Log) resume(r *recovery) error {
	if r.damage == nil { // otherwise the end of the log has to count as lost until the damage is resolved
		newest := w.segments[r.used-1].number
		err := w.noteNewest(newest)
		if err != nil && w.disk.RemoveReserve(err) { // something else has filled the disk since
			err = w.noteNewest(newest)
		}
		if err != nil {
			return err
		}
	}
	err := w.dropUnused(r.used)
	if err != nil {
		return err
	}
	err = r.rewriteLastFrame()
	if err != nil {
		return err
	}
	r.restate()
	return nil
}

// create makes the first segment, without writing all its blocks, so that a new node starts fast.
func (w *Log) create() error {
	err := w.fs.MkdirAll(w.dir, 0o700)
	if err != nil {
		return fmt.Errorf("create log directory: %w", err)
	}
	s, err := w.pool.make(1, false)
	if err != nil {
		return err
	}
	w.pool.asked = 1
	w.segments, w.offset = []*segment{s}, segmentHeaderSize
	return w.fs.SyncDir(filepath.Dir(w.dir))
}

func (w *Log) segmentPath(number uint64) string { return filepath.Join(w.dir, segmentName(number)) }

// openSegments opens the segments in order, and removes unfinished files that a crash has left, unless it is for a survey.
func (w *Log) openSegments(surveyOnly bool) error {
	entries, err := w.fs.ReadDir(w.dir)
	if err != nil && !disk.IsNotExist(err) {
		return fmt.Errorf("list log segments: %w", err)
	}
	for _, e := range entries {
		path := filepath.Join(w.dir, e.Name())
		if !surveyOnly && (e.Name() == nextName || strings.HasSuffix(e.Name(), freeSuffix)) {
			if err := w.fs.Remove(path); err != nil {
				return err
			}
			continue
		}
		if number, ok := parseSegmentName(e.Name()); ok {
			if err := w.openSegment(number, path); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(w.segments, func(a, b *segment) int {
		if a.number < b.number {
			return -1
		}
		return 1
	})
	for i, s := range w.segments[min(1, len(w.segments)):] {
		if before := w.segments[i]; before.number+1 != s.number {
			s.damage = fmt.Errorf("%w: %s is missing, or %s and all before it are left from an older copy", ErrDamaged, w.segmentPath(before.number+1), before.path)
		}
	}
	if n := len(w.segments); n > 0 {
		w.pool.asked = w.segments[n-1].number
	}
	return nil
}

func (w *Log) openSegment(number uint64, path string) error {
	f, err := w.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	s := &segment{number: number, path: path, file: f}
	w.segments = append(w.segments, s)
	if err := awaitDirectWrites(f); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if s.size, err = f.Size(); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	head := make([]byte, segmentHeaderSize)
	if _, err := f.ReadAt(head, 0); err != nil {
		s.header = fmt.Errorf("%w: header of %s: %w", ErrDamaged, path, err)
		return nil
	}
	h, err := parseSegmentHeader(head)
	switch {
	case errors.Is(err, ErrDamaged):
		s.header = fmt.Errorf("%s: %w", path, err)
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	case h.number != number:
		s.header = fmt.Errorf("%w: %s says that it is segment %d", ErrDamaged, path, h.number)
	}
	s.salt = h.salt
	return nil
}

// dropUnused removes segments that were prepared and hold nothing.
func (w *Log) dropUnused(keep int) error {
	for i := len(w.segments) - 1; i >= keep; i-- {
		s := w.segments[i]
		if err := s.file.Close(); err != nil {
			return err
		}
		if err := w.fs.Remove(s.path); err != nil {
			return err
		}
	}
	if keep < len(w.segments) {
		w.segments = w.segments[:keep]
		if err := w.fs.SyncDir(w.dir); err != nil {
			return err
		}
	}
	w.pool.asked = w.segments[keep-1].number
	return nil
}
