package schedule

import "sync"

const (
	pullInTurn    = 64 // events that a read returns while other reads wait
	parallelReads = 4  // a disk with a millisecond of latency serves several at once
)

// DiskReads runs reads that may need the disk: outside the loops, a few at a time,
// starting in the order of their calls.
type DiskReads struct {
	Tasks *sync.WaitGroup // counts the goroutines that read

	mu      sync.Mutex // guards what follows
	running int
	waiting []func()
}

// Do runs read when all earlier ones have started, and there is room. It does not wait. Each connection has at
// most one read.
func (d *DiskReads) Do(read func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running == parallelReads {
		d.waiting = append(d.waiting, read)
		return
	}
	d.running++
	d.Tasks.Go(func() {
		for ; read != nil; read = d.next() {
			read()
		}
	})
}

// next returns the next read, nil if there is none.
func (d *DiskReads) next() (read func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiting) == 0 {
		d.running--
		return nil
	}
	read, d.waiting[0] = d.waiting[0], nil
	d.waiting = d.waiting[1:]
	return read
}

// Page returns how many events one read should return: at most limit, and fewer while
// other reads wait.
func (d *DiskReads) Page(limit int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiting) > 0 {
		return min(limit, pullInTurn)
	}
	return limit
}
