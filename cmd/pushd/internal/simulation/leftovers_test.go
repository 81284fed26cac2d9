package simulation

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/raftstore/disk"
)

// dropRecorder copies a data directory before and after each step of dropping partition 0, as a kill would leave it.
type dropRecorder struct {
	t   *testing.T
	dir string

	mu     sync.Mutex // guards images
	images []string
}

func (r *dropRecorder) around(path string, step func() error) error {
	if !strings.HasSuffix(path, "dropped-g00001") {
		return step()
	}
	r.record()
	defer r.record()
	return step()
}

func (r *dropRecorder) record() {
	image := memoryTempDir(r.t)
	copyMissing(r.t, r.dir, image)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.images = append(r.images, image)
}

type recordedFS struct {
	disk.FS
	*dropRecorder
}

func (f recordedFS) Rename(from, to string) error {
	return f.around(to, func() error { return f.FS.Rename(from, to) })
}

func (f recordedFS) RemoveAll(name string) error {
	return f.around(name, func() error { return f.FS.RemoveAll(name) })
}

// withMovedReplica moves the replica of the third node to the fourth, and stops the third.
func withMovedReplica(t *testing.T, test func(c *sweptCluster, images []string)) {
	inSweptCluster(t, memoryTempDir(t), 4, 1, func(c *sweptCluster) {
		recorder := &dropRecorder{t: c.T, dir: c.dataOf(2)}
		c.wrapFS = func(i int, fs disk.FS) disk.FS {
			if i == 2 {
				return recordedFS{fs, recorder}
			}
			return fs
		}
		c.found()
		c.awaitHealth()
		c.publishRounds(100, splitTopic(0))
		c.moveReplica(2, 3)
		c.within(time.Minute, "the old replica dropped", func() bool { return !c.hasSegments(2) })
		c.Stop(2)
		c.wrapFS = nil
		test(c, recorder.images)
	})
}

func (c *sweptCluster) moveReplica(from, to int) {
	c.Helper()
	_, err := c.node(0).Change(c.Context(), protocol.ClusterChange{Kind: protocol.MoveReplica, From: c.name(from), To: c.name(to)})
	mustSucceed(c.T, err)
}

func (c *sweptCluster) hasSegments(i int) bool {
	files, _ := filepath.Glob(filepath.Join(c.dataOf(i), "part/p0000/*.seg")) // the pattern is valid
	return len(files) > 0
}

func (c *sweptCluster) restoreImage(i int, image string) {
	mustSucceed(c.T, os.RemoveAll(c.dataOf(i)))
	copyMissing(c.T, image, c.dataOf(i))
}

func TestANodeThatIsKilledWhileItDropsAReplicaRemovesAllItsFiles(t *testing.T) {
	withMovedReplica(t, func(c *sweptCluster, images []string) {
		if len(images) < 6 {
			t.Fatalf("got %d states of the drop, want those around three steps", len(images))
		}
		for step, image := range images {
			c.restoreImage(2, image)
			c.awaitHealth()
			c.within(time.Minute, fmt.Sprint("no segments after a kill at step ", step), func() bool { return !c.hasSegments(2) })
			c.wantOwners()
			c.Stop(2)
		}
	})
}

func TestLeftoverSegmentsStayWhileTheirPartitionHasNoLeader(t *testing.T) {
	withMovedReplica(t, func(c *sweptCluster, images []string) {
		c.stopAll()
		c.restoreImage(2, images[len(images)-1])
		for _, i := range []int{0, 1, 3} {
			undo := moveAway(c.T, filepath.Join(c.dataOf(i), "raft/g00001"))
			defer undo()
		}
		c.runFor(2 * time.Minute)
		if !c.node(2).Control.CatalogHasLeader() || !c.hasSegments(2) {
			t.Errorf("the catalog has a leader: %v, the segments are there: %v; want both", c.node(2).Control.CatalogHasLeader(), c.hasSegments(2))
		}
	})
}

func TestAReplicaThatReturnsToItsLeftoversOwnsEveryFile(t *testing.T) {
	withMovedReplica(t, func(c *sweptCluster, images []string) {
		c.awaitHealth()
		c.moveReplica(3, 2)
		c.Stop(2)
		c.restoreImage(2, images[len(images)-1])
		stray := filepath.Join(c.dataOf(2), "part/p0000/00000000000000900000.seg")
		mustSucceed(t, os.WriteFile(stray, []byte("of an earlier replica"), 0o600))
		c.runFor(time.Minute)
		c.wantEveryEvent()
		c.wantOwners()
	})
}

func TestTheFilesOfAChildThatTheClusterLacksAreRemoved(t *testing.T) {
	inSweptCluster(t, memoryTempDir(t), 1, 1, func(c *sweptCluster) {
		c.publishRounds(30, splitTopic(0))
		c.stopAll()
		copyMissing(t, filepath.Join(c.dataOf(0), "part/p0000"), filepath.Join(c.dataOf(0), "part/p0001")) // as after a forced recovery
		c.wantEveryEvent()
		c.wantOwners()
	})
}
