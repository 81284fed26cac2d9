package raftstore

import (
	"errors"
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
		propose := func() error {
			_, err := n.groups[0].Propose(n.bounded(), make([]byte, scaledMiB))
			return err
		}
		fill := func() (accepted int) {
			err := propose()
			for ; err == nil; err = propose() {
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
		first.Go(func() { _ = propose() })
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
