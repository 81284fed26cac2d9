package peers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// latencies are the durations of single operations.
type latencies []time.Duration

// percentile sorts the list and returns milliseconds.
func (l latencies) percentile(p int) float64 {
	slices.Sort(l)
	return l[(len(l)*p+99)/100-1].Seconds() * 1e3
}

// measureLatencies adds a row each for the p50 and p99 of a workload, which must last [tailSpan].
func (t *table) measureLatencies(b *testing.B, load, server string, nodes []*process, workload func() latencies) {
	b.Helper()
	noise := &t.noise
	if server != pushdName {
		noise = new(disturbances) // not published, but every server has the same company
	}
	var took latencies
	noise.watch(b, b.TempDir(), nodes, func() { took = workload() })
	if len(took) == 0 {
		b.Fatalf("%s, %s: nothing was measured", server, load)
	}
	t.add(load+", p50", server, took.percentile(50))
	t.add(load+", p99", server, took.percentile(99))
}

// tail prints as a p99 with its possible causes.
type tail struct {
	took  latencies
	noise disturbances
}

func (t tail) String() string {
	return fmt.Sprintf("%s ms (%s)", figure(t.took.percentile(99)), t.noise)
}

// disturbances are rare events that can decide a p99.
type disturbances struct {
	longestSync time.Duration // of a bare write and sync on the same disk; no publish meanwhile can be faster
	snapshots   int
}

const (
	bareSyncPause = 20 * time.Millisecond
	snapshotPause = 250 * time.Millisecond
)

const disturbancesPrefix = "longest bare sync "

func (d disturbances) String() string {
	return disturbancesPrefix + fmt.Sprintf("%s ms, snapshots %d", figure(d.longestSync.Seconds()*1e3), d.snapshots)
}

// watch adds what happens during a workload to the disk of a directory, and to some nodes.
func (d *disturbances) watch(b *testing.B, dir string, nodes []*process, workload func()) {
	b.Helper()
	file, err := os.Create(filepath.Join(dir, "bare-syncs"))
	must(b, err)
	defer file.Close()
	must(b, overwrite(file, make([]byte, 4096), 0)) // allocates the block
	seen := map[string]bool{}
	noteSnapshots(seen, nodes)
	before := len(seen)

	stopSyncs := repeat(bareSyncPause, func() {
		began := time.Now()
		err := overwrite(file, make([]byte, 4096), 0)
		if err != nil {
			b.Error(err)
		}
		d.longestSync = max(d.longestSync, time.Since(began))
	})
	defer stopSyncs()
	stopNotes := repeat(snapshotPause, func() { noteSnapshots(seen, nodes) })
	defer stopNotes()
	workload()
	stopNotes()
	noteSnapshots(seen, nodes)
	d.snapshots += len(seen) - before
}

// overwrite writes and syncs, as a log does.
func overwrite(file *os.File, data []byte, at int64) error {
	_, err := file.WriteAt(data, at)
	return errors.Join(err, unix.Fdatasync(int(file.Fd())))
}

// noteSnapshots adds the present snapshots of those processes that are pushd nodes.
func noteSnapshots(seen map[string]bool, nodes []*process) {
	for _, p := range nodes {
		flag := slices.Index(p.cmd.Args, "--data-dir")
		if flag < 0 {
			continue
		}
		paths, _ := filepath.Glob(p.cmd.Args[flag+1] + "/raft/*/*.snapshot") // fails only for a bad pattern
		for _, path := range paths {
			seen[path] = true
		}
	}
}

// repeat calls f in the background, with pauses. After stop has returned, f is not running.
func repeat(pause time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(pause):
				f()
			}
		}
	})
	return sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})
}
