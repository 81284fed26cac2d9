package simulation

import (
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/pushd/pushd/raftstore/disk"
)

// syncDelay is how long the syncs of one machine take. The zero value takes no time.
type syncDelay struct {
	mu      sync.Mutex // guards what follows
	delay   time.Duration
	changed chan struct{} // closed by set; nil until a sync waits
}

func (d *syncDelay) set(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.delay = delay; d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

func (d *syncDelay) get() (time.Duration, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed == nil {
		d.changed = make(chan struct{})
	}
	return d.delay, d.changed
}

// wait is one sync. A change of the delay applies to it too.
func (d *syncDelay) wait() {
	for began := time.Now(); ; {
		delay, changed := d.get()
		left := delay - time.Since(began)
		if left <= 0 {
			return
		}
		select {
		case <-changed:
		case <-time.After(min(left, time.Hour)):
		}
	}
}

// delayedFS delays the syncs of the write-ahead log. Other files are synced under a mutex, which would stop virtual time.
type delayedFS struct {
	disk.FS
	delay *syncDelay
}

func (f delayedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil || filepath.Base(filepath.Dir(name)) != "wal" {
		return file, err
	}
	return delayedFile{file, f.delay}, nil
}

type delayedFile struct {
	disk.File
	delay *syncDelay
}

func (f delayedFile) Sync() error {
	f.delay.wait()
	return f.File.Sync()
}
