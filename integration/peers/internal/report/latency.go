package report

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// MeasureLatencies adds a row each for the p50 and p99 of a workload, which must last [rig.TailSpan].
func (t *Table) MeasureLatencies(b *testing.B, load, server string, nodes []*proc.Process, workload func() rig.Latencies) {
	b.Helper()
	noise := &t.noise
	if server != rig.PushdName {
		noise = new(disturbances) // not published, but every server has the same company
	}
	var took rig.Latencies
	noise.Watch(b, b.TempDir(), nodes, func() { took = workload() })
	if len(took) == 0 {
		b.Fatalf("%s, %s: nothing was measured", server, load)
	}
	t.Add(load+", p50", server, took.Percentile(50))
	t.Add(load+", p99", server, took.Percentile(99))
}

// Tail prints as a p99 with its possible causes.
type Tail struct {
	Took  rig.Latencies
	Noise disturbances
}

func (t Tail) String() string {
	return fmt.Sprintf("%s ms (%s)", Figure(t.Took.Percentile(99)), t.Noise)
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
	return disturbancesPrefix + fmt.Sprintf("%s ms, snapshots %d", Figure(d.longestSync.Seconds()*1e3), d.snapshots)
}

// Watch adds what happens during a workload to the disk of a directory, and to some nodes.
func (d *disturbances) Watch(b *testing.B, dir string, nodes []*proc.Process, workload func()) {
	b.Helper()
	file, err := os.Create(filepath.Join(dir, "bare-syncs"))
	rig.Must(b, err)
	defer file.Close()
	rig.Must(b, rig.Overwrite(file, make([]byte, 4096), 0)) // allocates the block
	seen := map[string]bool{}
	noteSnapshots(seen, nodes)
	before := len(seen)

	stopSyncs := repeat(bareSyncPause, func() {
		began := time.Now()
		err := rig.Overwrite(file, make([]byte, 4096), 0)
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

// noteSnapshots adds the present snapshots of those processes that are pushd nodes.
func noteSnapshots(seen map[string]bool, nodes []*proc.Process) {
	for _, p := range nodes {
		flag := slices.Index(p.Cmd.Args, "--data-dir")
		if flag < 0 {
			continue
		}
		paths, _ := filepath.Glob(p.Cmd.Args[flag+1] + "/raft/*/*.snapshot") // fails only for a bad pattern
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
