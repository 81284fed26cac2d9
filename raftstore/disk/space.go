package disk

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/durable"
)

const reserveName = "reserve.bin"

// ErrFull says that the disk has too little room for new commands.
var ErrFull = errors.New("the disk is nearly full")

// Level says how much room the disk has.
type Level int32

const (
	Enough Level = iota
	Low          // a leader takes no new events; existing ones can still be applied, snapshotted and removed
	Full         // a follower takes no commands, either; votes and configurations always find room in the log
)

// Space watches the free space of a store. It keeps a file as large as a log segment in reserve. When the disk is full,
// the file is removed, so that the log can still store votes.
type Space struct {
	fs        FS
	dir       string
	minFree   int64
	reserve   int64
	log       *slog.Logger
	looked    atomic.Pointer[time.Time] // when the space was last measured
	state     atomic.Int32
	free      atomic.Int64
	spare     atomic.Int64
	shortfall atomic.Int64
	reserving atomic.Bool // the reserve file exists
}

// SpaceOptions configure a [Space].
type SpaceOptions struct {
	FS      FS
	Dir     string // any directory on the disk
	MinFree int64  // with less free bytes, no events are taken; 0 means a tenth of the disk, at most 2 GiB
	Reserve int64  // size of the reserve file
	Log     *slog.Logger
}

func WatchSpace(o SpaceOptions) *Space {
	d := &Space{fs: o.FS, dir: o.Dir, minFree: o.MinFree, reserve: o.Reserve, log: o.Log}
	there, err := Exists(d.fs, d.dir, reserveName)
	d.reserving.Store(err == nil && there)
	d.spare.Store(unknownSpare)
	return d
}

// least returns the number of free bytes below which no events are taken.
func (d *Space) least(total int64) int64 {
	if d.minFree > 0 {
		return d.minFree
	}
	return min(total/10, defaultMinFree)
}

// margin returns the number of free bytes below which the disk is [Full]. Without the reserve file, they also have to
// cover the log's next segment, as far as the minimum allows.
func (d *Space) margin(least int64) int64 {
	if d.reserving.Load() {
		return least / noRoomPart
	}
	return max(least/noRoomPart, min(d.segmentMargin(), least-least/noRoomPart))
}

func (d *Space) segmentMargin() int64 { return d.reserve + d.reserve/4 }

// Shortfall returns how many bytes the margin lacked, at the last measurement, to cover the log's next segment. That is
// 0 unless the minimum is small and the reserve file is missing.
func (d *Space) Shortfall() int64 { return d.shortfall.Load() }

// Free returns the number of free bytes, and the number below which no events are taken. Both are 0 if the file system
// can not tell.
func (d *Space) Free() (free, least int64) {
	free, total, err := d.fs.Space(d.dir)
	if err != nil {
		return 0, 0
	}
	return free, d.least(total)
}

// Measure measures the free space. If the file system can not tell, there is enough.
func (d *Space) Measure(now time.Time) Level {
	d.looked.Store(&now)
	free, total, err := d.fs.Space(d.dir)
	if err != nil {
		d.spare.Store(unknownSpare)
		return Enough
	}
	least := d.least(total)
	before, next := Level(d.state.Load()), Enough
	switch {
	case free < d.margin(least):
		next = Full
	case free < least, before != Enough && free < least+least/10: // a tenth more is needed to leave Low, so that the level does not change back and forth
		next = Low
	}
	d.free.Store(free)
	d.spare.Store(free - d.margin(least))
	if d.reserving.Load() {
		d.shortfall.Store(0)
	} else {
		d.shortfall.Store(max(0, d.segmentMargin()-d.margin(least)))
	}
	if d.state.CompareAndSwap(int32(before), int32(next)) && before != next {
		d.report(next, free, least)
	}
	if next == Enough && !d.reserving.Load() && free-d.reserve > least+least/10 {
		d.keepReserve()
	}
	return next
}

// report logs a change of the level.
func (d *Space) report(now Level, free, least int64) {
	switch now {
	case Enough:
		d.log.Info("disk space is available again: accepting events", "free", free, "dir", d.dir)
	case Low:
		d.log.Error("the disk is nearly full: this node rejects new events until space is freed; subscribers are unaffected", "free", free, "least", least, "dir", d.dir)
	case Full:
		d.log.Error("the disk is full: this node only votes until space is freed; subscribers are unaffected", "free", free, "least", d.margin(least), "dir", d.dir)
	}
}

// room returns the level, which may be lookEvery old.
func (d *Space) room() Level {
	now := time.Now()
	if looked := d.looked.Load(); looked == nil || now.Sub(*looked) > lookEvery {
		return d.Measure(now)
	}
	return Level(d.state.Load())
}

// Refusal returns an error if the disk is as full as a level or fuller, else nil.
func (d *Space) Refusal(at Level) error {
	if now := d.room(); now < at {
		return nil
	}
	return fmt.Errorf("%w: %d MiB are left under %s", ErrFull, d.free.Load()>>20, d.dir)
}

// Spare returns how many bytes the disk could take at the last measurement before it is [Full]. It is negative on a
// full disk.
func (d *Space) Spare() int64 { return d.spare.Load() }

func (d *Space) keepReserve() {
	path := filepath.Join(d.dir, reserveName)
	f, err := d.fs.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return
	}
	if err := errors.Join(f.Allocate(d.reserve), f.Close()); err != nil {
		_ = d.fs.Remove(path)
		return
	}
	d.reserving.Store(true)
}

// HasReserve reports whether the reserve file exists.
func (d *Space) HasReserve() bool { return d.reserving.Load() }

// RemoveReserve removes the reserve file if err says that the disk is full. It reports whether the caller should try
// again.
func (d *Space) RemoveReserve(err error) bool {
	return durable.IsFull(err) && d.reserving.CompareAndSwap(true, false) && d.fs.Remove(filepath.Join(d.dir, reserveName)) == nil
}
