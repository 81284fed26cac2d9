package raftstore

import (
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// lateDisk is a [finiteDisk] that can hold back the result of one measurement.
type lateDisk struct {
	*finiteDisk
	holdNext atomic.Bool
	release  chan struct{}
}

func (d *lateDisk) Space(dir string) (free, total int64, err error) {
	free, total, err = d.finiteDisk.Space(dir)
	hold := d.holdNext.Swap(false)
	if hold {
		<-d.release
	}
	return free, total, err
}

func TestALateMeasurementDoesNotOfferSpaceThatOthersHaveTaken(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		late := &lateDisk{release: make(chan struct{})}
		n := newFiniteNode(t, 0, func(o *Options) {
			late.finiteDisk = o.FS.(*finiteDisk)
			o.FS, o.SnapshotBytes = late, scaledDisk
		})
		openStoring(t, n.testNode, n.disk, 0, n.ids())
		n.leader(0)
		n.disk.leave(100 * scaledMiB)
		fill := func() (accepted int) {
			err := n.proposeMiB()
			for ; err == nil; err = n.proposeMiB() {
				accepted++
			}
			if !errors.Is(err, ErrDiskFull) {
				t.Errorf("after %d commands, got %v", accepted, err)
			}
			return accepted
		}
		n.store.disk.Measure(time.Now())
		late.holdNext.Store(true)
		var first sync.WaitGroup
		first.Go(func() { _ = n.proposeMiB() })
		synctest.Wait()

		before := fill()
		close(late.release)
		first.Wait()
		after := fill()

		if before < 20 || after > 2 || n.disk.ranOut.Load() {
			t.Errorf("accepted %d commands before the result and %d after it; the disk ran out: %v", before, after, n.disk.ranOut.Load())
		}
	})
}

// slowUnlink is a [finiteDisk] whose removal of the reserve file returns a second after the space is free.
type slowUnlink struct{ *finiteDisk }

func (d slowUnlink) Remove(name string) error {
	err := d.finiteDisk.Remove(name)
	if filepath.Base(name) == "reserve.bin" {
		time.Sleep(time.Second)
	}
	return err
}

func TestCommandsDoNotTakeTheSpaceThatTheReserveFileLeavesToASegment(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := newFiniteNode(t, 1, func(o *Options) { o.FS, o.MinFree = slowUnlink{o.FS.(*finiteDisk)}, 4*scaledMiB })
		n.leader(0)
		n.disk.leave(3 * scaledMiB)
		n.load(1, 5*scaledMiB, "x") // has the next segment prepared
		synctest.Wait()
		if free := n.disk.free(); free < scaledSegment {
			t.Fatalf("got %d free bytes, want those of the reserve file too", free)
		}

		err := n.proposeMiB()

		if !errors.Is(err, ErrDiskFull) {
			t.Errorf("got %v, want %v", err, ErrDiskFull)
		}
	})
}
