package schedule

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestOnlyAFewDiskReadsRunAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, disk := DiskReads{Tasks: new(sync.WaitGroup)}, make(chan struct{})
		var started atomic.Int32
		for range 20 {
			d.Do(func() {
				started.Add(1)
				<-disk
			})
		}
		synctest.Wait()
		early := started.Load()
		close(disk)
		if d.Tasks.Wait(); early != parallelReads || started.Load() != 20 {
			t.Errorf("got %d reads at once and %d in all, want %d and 20", early, started.Load(), parallelReads)
		}
	})
}
