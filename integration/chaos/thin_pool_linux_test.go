//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// thinPool is the storage behind thin-provisioned volumes. When it is full, their writes fail only at the sync.
type thinPool struct {
	t       *testing.T
	dir     string
	volumes []*loopDisk
}

const thinVolumeMiB = 1024

func newThinPool(t *testing.T, volumes int) *thinPool {
	pool := &thinPool{t: t, dir: t.TempDir()}
	err := syscall.Mount("tmpfs", pool.dir, "tmpfs", 0, fmt.Sprintf("size=%dm", (volumes+1)*thinVolumeMiB))
	if err != nil {
		tool.Missing(t, fmt.Sprintf("mounting a file system is not allowed here: %v", err))
	}
	t.Cleanup(func() { _ = syscall.Unmount(pool.dir, syscall.MNT_DETACH) })
	for i := range volumes {
		v := &loopDisk{t: t, image: filepath.Join(pool.dir, fmt.Sprint(i)), dir: t.TempDir()}
		size := fmt.Sprint(thinVolumeMiB, "m")
		mustRun(t, "truncate", "-s", size, v.image)
		mustRun(t, tool.Find(t, "mkfs.ext4"), "-q", v.image)
		mustRun(t, "fallocate", "-l", size, v.image) // the file system's own blocks stay allocated after the trim
		mustRun(t, "mount", "-o", "loop", v.image, v.dir)
		t.Cleanup(func() { _ = exec.Command("umount", v.dir).Run() })
		mustRun(t, "fstrim", v.dir)
		pool.volumes = append(pool.volumes, v)
	}
	return pool
}

func (p *thinPool) resize(bytes int64) error {
	return syscall.Mount("tmpfs", p.dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", bytes))
}

// fill leaves the pool no free block, until extend is called.
func (p *thinPool) fill() (extend func()) {
	var pool syscall.Statfs_t
	for err := error(syscall.EINVAL); err != nil; { // it may have grown since it was measured
		if !errors.Is(err, syscall.EINVAL) || syscall.Statfs(p.dir, &pool) != nil {
			p.t.Fatalf("fill the pool: %v", err)
		}
		err = p.resize(int64(pool.Blocks-pool.Bfree) * pool.Bsize)
	}
	return func() {
		err := p.resize(int64(pool.Blocks) * pool.Bsize)
		if err != nil {
			p.t.Fatal(err)
		}
	}
}

// dropCaches does to the volumes what a reboot does.
func (p *thinPool) dropCaches() {
	for _, v := range p.volumes {
		mustRun(p.t, "umount", v.dir)
		mustRun(p.t, "mount", "-o", "loop", v.image, v.dir)
	}
}

// thinCluster is nodes on one pool, and the events that they have acknowledged.
type thinCluster struct {
	t     *testing.T
	pool  *thinPool
	nodes []*harness.Process
	acked []string // the beginning of each payload

	restarted   []*harness.Process
	failedFiles []string // for which a restarted node has exited
}

func newThinCluster(t *testing.T, nodes int) *thinCluster {
	c := &thinCluster{t: t, pool: newThinPool(t, nodes)}
	c.nodes = harness.NewNodes(t, nodes, "--partitions", "1")
	for i, p := range c.nodes {
		p.Dir = filepath.Join(c.pool.volumes[i].dir, "data")
	}
	harness.ServeCluster(c.nodes)
	c.nodes[0].Put("/v1/policies/t", `{"max_events":1000000,"max_bytes":1000000000}`)
	return c
}

// publish stores events, and returns false if a node exits first.
func (c *thinCluster) publish(events, bytes int) bool {
	deadline := time.Now().Add(2 * time.Minute)
	for until := len(c.acked) + events; len(c.acked) < until; {
		if slices.ContainsFunc(c.nodes, (*harness.Process).HasEnded) {
			return false
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("got %d events acknowledged, want %d", len(c.acked), until)
		}
		name := fmt.Sprintf("event %d,", len(c.acked))
		status, _, err := c.nodes[0].Post(c.t.Context(), "t", name+strings.Repeat("x", bytes))
		if err == nil && status < 300 {
			c.acked = append(c.acked, name)
		}
	}
	return true
}

var failedFile = regexp.MustCompile(`cannot continue.*? (/[^\s:]+): `)

// restartFailed starts the nodes that have exited for their disk, once the pool has room. Writes may have failed after a
// node's first exit. The kernel reports that at the next sync, so the node can exit once more for each file.
func (c *thinCluster) restartFailed() {
	for _, p := range c.nodes {
		if !p.HasEnded() {
			continue
		}
		if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
			c.t.Fatalf("%s: got exit code %d, want 1", p.Name, code)
		}
		file := failedFile.FindStringSubmatch(p.Stderr.String())
		if file == nil || slices.Contains(c.failedFiles, file[1]) {
			c.t.Fatalf("%s: got an exit for %q, want one for a file that is not among %q", p.Name, file, c.failedFiles)
		}
		if slices.Contains(c.restarted, p) {
			c.failedFiles = append(c.failedFiles, file[1])
		}
		c.restarted = append(c.restarted, p)
		p.Start()
	}
}

func (c *thinCluster) wantEveryEventAfterAReboot() {
	killAll(c.nodes)
	c.pool.dropCaches()
	for _, p := range c.nodes {
		p.Start()
	}
	for _, p := range c.nodes {
		p.WaitReady()
		stored := map[string]bool{}
		for _, e := range p.Everything("t") {
			name, _, _ := strings.Cut(strings.TrimPrefix(string(e.Data), `"`), ",")
			stored[name+","] = true
		}
		for _, name := range c.acked {
			if !stored[name] {
				c.t.Fatalf("%s lacks %s of %d", p.Name, name, len(c.acked))
			}
		}
		if strings.Contains(p.Stderr.String(), "damaged") {
			c.t.Errorf("%s has found damage", p.Name)
		}
	}
}

func TestARestartDoesNotTrustTheFrameWhoseSyncFailed(t *testing.T) {
	t.Parallel()
	c := newThinCluster(t, 1)
	c.publish(20, 20_000)
	extend := c.pool.fill()
	if c.publish(2000, 20_000) {
		t.Fatal("the node has not noticed the full pool")
	}
	extend()
	c.restartFailed()
	c.nodes[0].WaitReady()
	if !c.publish(20, 20_000) {
		t.Fatal("the node refuses events after its restart")
	}
	c.wantEveryEventAfterAReboot()
}

func TestAPoolThatIsFullForAMomentCostsNoEvent(t *testing.T) {
	const eventBytes, perMiB = 100_000, 10
	c := newThinCluster(t, 3)
	if !c.publish(110*perMiB, eventBytes) { // from here on, the log writes to blocks that it already has
		t.Fatal("a node has exited before the fault")
	}
	syscall.Sync()
	extend := c.pool.fill()
	c.publish(3*perMiB, eventBytes)
	time.Sleep(time.Second) // the kernel tries to write the segments
	extend()
	until := len(c.acked) + 70*perMiB
	for !c.publish(until-len(c.acked), eventBytes) {
		c.restartFailed()
	}
	c.wantEveryEventAfterAReboot()
	if len(c.restarted) == 0 {
		t.Error("no node has noticed the full pool")
	}
}
