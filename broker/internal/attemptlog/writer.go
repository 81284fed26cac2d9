package attemptlog

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

var (
	errNoSpace   = errors.New("the disk is nearly full")
	errAbandoned = errors.New("the log is closed")
)

// writer keeps the file up to date with a log. Only its goroutine uses the fields below abandoned.
type writer struct {
	Options
	source    *Log
	done      chan struct{}
	abandoned atomic.Bool // Close has returned, so the file may belong to another log

	current  *file     // nil: the file lacks changes, so only a rewrite continues it
	next     *rewrite  // nil: none is in progress
	erased   uint64    // erasures that the file reflects
	erasures uint64    // those that it should reflect
	rewrote  time.Time // when the last rewrite that erases began
	freed    int64     // bytes of an emptied file, which its replacement may take on a full disk
	failing  bool      // an error has been logged, and nothing has succeeded since
}

func (w *writer) run(ctx context.Context) {
	defer close(w.done)
	if !w.load(ctx) {
		return
	}
	for w.await(ctx, w.flush(false)) {
	}
	if w.flush(true) {
		w.current.close()
	}
}

// load reports whether the file may be written.
func (w *writer) load(ctx context.Context) bool {
	for began, tries := time.Now(), 1; ; tries++ {
		c, err := load(w.Path, w.Expected, w.places)
		if errors.Is(err, errUnreadable) && tries >= readTries {
			err = nil // what could be read stands
		} else if errors.Is(err, errUnreadable) && c.file != nil {
			c.file.close()
		}
		if err == nil {
			if c.damaged {
				w.Log.Warn("some webhook attempts are lost, because their file is torn or damaged", "file", w.Path)
			}
			w.Log.Debug("webhook attempts loaded", "attempts", c.table.count, "took", time.Since(began))
			w.current = c.file
			w.source.restore(c)
			return true
		}
		w.report(err)
		if errors.Is(err, errNewer) {
			w.source.restore(newContents(w.places))
			return false
		}
		if !sleep.For(ctx, retryPeriod) {
			return false
		}
	}
}

// await waits for the time of the next flush, and returns false if ctx ends first. An idle log has no timer.
func (w *writer) await(ctx context.Context, flushed bool) bool {
	if !flushed {
		return sleep.For(ctx, retryPeriod)
	}
	if w.next == nil && w.erased == w.erasures {
		select {
		case <-w.source.wake:
		case <-ctx.Done():
		}
	}
	return sleep.For(ctx, flushPeriod)
}

// flush reports whether the file has all changes. The last flush also closes it.
func (w *writer) flush(last bool) bool {
	err := w.save(last)
	if w.report(err); err == nil {
		return true
	}
	w.detach()
	return w.erased != w.erasures && !w.abandoned.Load() && w.eraseInPlace(last)
}

// eraseInPlace empties the file, and writes what remains into the space that this has freed. An erasure must not wait for
// free space.
func (w *writer) eraseInPlace(last bool) (flushed bool) {
	info, err := os.Stat(w.Path)
	if err != nil || os.Truncate(w.Path, 0) != nil {
		return false
	}
	w.erased, w.freed = w.erasures, info.Size()+minRewrite // sizes are estimated from above
	err = w.save(last)
	if w.freed = 0; err != nil {
		w.detach()
	}
	return err == nil
}

func (w *writer) save(last bool) error {
	var changes []record
	changes, w.erasures = w.source.takeChanges()
	size := sizeOf(changes)
	if !w.fits(size) {
		w.detach()
	}
	if w.current != nil && size > 0 {
		if err := w.append(changes, size); err != nil {
			return err
		}
	}
	if w.next != nil {
		w.next.queue = append(w.next.queue, changes...)
	}
	budget := rewriteStep + size
	switch {
	case w.current == nil:
		budget = maxDiskBytes
	case last && w.source.size() > rewriteStep: // a long rewrite could outlast the stop, and the next start erases again
		if w.next != nil {
			w.next.discard()
		}
		return w.append([]record{{kind: kindClosed}}, 0)
	}
	if err := w.rewrite(budget, last); err != nil || !last {
		return err
	}
	return w.append([]record{{kind: kindClosed}}, 0)
}

// fits reports whether the file and its replacement may both grow by size.
func (w *writer) fits(size int64) bool {
	replacement := int64(maxBytes + recordOverhead)
	if w.next != nil {
		replacement = max(replacement, w.next.total())
	}
	return w.current == nil || w.current.size+replacement+2*size <= maxDiskBytes
}

func (w *writer) append(records []record, size int64) error {
	if err := w.mayWrite(size); err != nil {
		return err
	}
	return w.current.append(records)
}

func (w *writer) mayWrite(size int64) error {
	switch {
	case size > w.freed && w.Spare != nil && w.Spare() < size:
		return errNoSpace
	case w.abandoned.Load():
		return errAbandoned
	}
	return nil
}

// rewrite begins a rewrite if one is due, and advances it by budget bytes.
func (w *writer) rewrite(budget int64, last bool) error {
	if w.next == nil {
		if err := w.beginIfDue(last); err != nil || w.next == nil {
			return err
		}
	}
	if err := w.mayWrite(sizeOf(w.next.queue)); err != nil {
		return err
	}
	if err := w.next.advance(budget); err != nil || len(w.next.queue) > 0 {
		return err
	}
	if err := w.mayWrite(0); err != nil {
		return err
	}
	if err := rename(w.Path+rewriteSuffix, w.Path); err != nil {
		return err
	}
	if w.current != nil {
		w.current.close()
	}
	w.current, w.erased, w.next = w.next.file, w.next.erasures, nil
	return nil
}

func (w *writer) beginIfDue(last bool) error {
	size := w.source.size()
	erase := w.erased != w.erasures && (last || time.Since(w.rewrote) >= erasePeriod)
	needed := erase || w.current == nil
	if !needed && (last || w.current.size <= max(2*size, minRewrite) || w.mayWrite(size) != nil) {
		return nil
	}
	if err := w.mayWrite(size); err != nil {
		return err
	}
	f, err := create(w.Path + rewriteSuffix)
	if err != nil {
		return err
	}
	if erase {
		w.rewrote = time.Now()
	}
	w.next = &rewrite{file: f}
	w.next.queue, w.next.erasures = w.source.snapshot()
	w.erasures = w.next.erasures
	return nil
}

// detach gives up appending. Memory has everything, so a rewrite can follow at any time.
func (w *writer) detach() {
	if w.current != nil {
		w.current.close()
	}
	if w.next != nil {
		w.next.discard()
	}
	w.current, w.next = nil, nil
}

// report logs the first of a series of errors, and their end.
func (w *writer) report(err error) {
	switch {
	case err != nil && !w.failing:
		w.Log.Warn("webhook attempts are kept in memory only", "file", w.Path, "err", err)
	case err == nil && w.failing:
		w.Log.Info("webhook attempts are saved again", "file", w.Path)
	}
	w.failing = err != nil
}
