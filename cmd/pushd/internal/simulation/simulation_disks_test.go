package simulation

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

const (
	mib = 1 << 20

	offerBytes = mib / 2 // of one batch

	// volumeSnapshotBytes makes a log keep four batches from before a snapshot, as the default keeps four of the largest
	// entries. With less than one, a follower would need a snapshot whenever the scheduler delays it during a batch.
	volumeSnapshotBytes = 16 * offerBytes
)

// volume is a disk of a finite size, which a node's files share with those of another program.
type volume struct {
	dir string

	mu       sync.Mutex // guards what follows
	size     int64
	foreign  int64
	used     int64
	measured time.Time
	reused   int  // calls since then, because a burst of writes takes no virtual time
	idle     bool // the node writes nothing, so the last measurement holds
}

func (v *volume) space() (free, total int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.reused++; !v.idle && (time.Since(v.measured) >= 100*time.Millisecond || v.reused > 20) {
		v.used, v.measured, v.reused = bytesUnder(v.dir), time.Now(), 0
	}
	return max(0, v.size-v.foreign-v.used), v.size
}

func (v *volume) change(edit func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	edit()
}

// leave has the other program take all but a multiple of the default minimum.
func (v *volume) leave(minimums float64) {
	free, total := v.space()
	v.change(func() { v.foreign += free - int64(minimums*float64(total/10)) })
}

// bytesUnder returns the size of the files below a directory. Hard links share the size of their file.
func bytesUnder(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() { // files come and go meanwhile
			if info, err := entry.Info(); err == nil {
				bytes += info.Size() / max(1, int64(info.Sys().(*syscall.Stat_t).Nlink))
			}
		}
		return nil
	})
	return bytes
}

type volumeFS struct {
	disk.FS
	volume *volume
}

func (f volumeFS) Space(string) (free, total int64, err error) {
	free, total = f.volume.space()
	return free, total, nil
}

// finiteCluster is three nodes on volumes.
type finiteCluster struct {
	*sim
	api     *client.Client
	volumes []*volume
	readers []*accountedReader
	reports string // the cursor of the dead letters and gaps
	elapsed time.Duration
	slowest time.Duration // of the offers
	serial  int           // of the last event

	endpoints http.ServeMux
}

// onVolumes runs a test on volumes of some sizes. The settings are the defaults, but the Raft log is as small as the volumes.
func onVolumes(t *testing.T, partitions int, sizes []int64, test func(*finiteCluster)) {
	onVolumesWithLog(t, partitions, sizes, volumeSnapshotBytes, test)
}

// onVolumesWithLog is onVolumes with a snapshot after so many bytes of log.
func onVolumesWithLog(t *testing.T, partitions int, sizes []int64, snapshotBytes int64, test func(*finiteCluster)) {
	inSim(t, func(t *testing.T, s *sim) {
		c := &finiteCluster{sim: s, reports: "earliest"}
		byDir := map[string]*volume{}
		o := client.Options{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) }}
		for i, size := range sizes {
			byDir[s.dataOf(i)] = &volume{dir: s.dataOf(i), size: size}
			c.volumes, o.Servers = append(c.volumes, byDir[s.dataOf(i)]), append(o.Servers, "http://"+host(i)+":7340")
		}
		s.partitions, s.adjust = partitions, func(cfg *Config) {
			store, v := cfg.Machine.Store, byDir[cfg.DataDir]
			cfg.SnapshotBytes, cfg.Machine.Store = snapshotBytes, func(o *raftstore.Options) {
				store(o)
				o.FS = volumeFS{o.FS, v}
			}
		}
		s.found()
		var err error
		c.api, err = client.New(o)
		c.must(err)
		defer c.api.Close()
		listener, err := s.net.Listen(witnessEndpoint)
		c.must(err)
		server := http.Server{Handler: &c.endpoints}
		go func() { _ = server.Serve(listener) }() // until Close
		defer server.Close()
		test(c)
	})
}

func (c *finiteCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// spaceWithin is how long a cluster may take to free what it can.
const spaceWithin = 10 * time.Second

// leave is [volume.leave] on all nodes.
func (c *finiteCluster) leave(minimums float64) {
	for _, v := range c.volumes {
		v.leave(minimums)
	}
}

func (c *finiteCluster) describeSpace() string {
	var minimums []float64
	for _, v := range c.volumes {
		free, total := v.space()
		minimums = append(minimums, 10*float64(free)/float64(total))
	}
	return fmt.Sprintf("the disks have %.1f times their minimum free", minimums)
}

func (c *finiteCluster) removeForeignFiles() {
	for _, v := range c.volumes {
		v.change(func() { v.foreign = 0 })
	}
}

// runFor lets time pass without a restart: the nodes idle for a minute, and are then suspended.
func (c *finiteCluster) runFor(d time.Duration) {
	for _, idle := range []bool{true, false} {
		for _, v := range c.volumes {
			v.change(func() { v.idle = idle })
		}
		if idle {
			time.Sleep(time.Minute)
		}
	}
	c.elapsed += d
	c.suspendAll(d)
}

// stopFor lets time pass between a power cut and a restart.
func (c *finiteCluster) stopFor(d time.Duration) {
	c.elapsed += d
	c.restartAhead(c.elapsed, true)
}

// warnings returns those of the cluster's status.
func (c *finiteCluster) warnings() string {
	c.Helper()
	status, err := c.api.Admin().Cluster(c.Context())
	c.must(err)
	return strings.Join(status.Health.Warnings, "\n")
}

// offer publishes events without a retry, over so many topics below a prefix, or else each to a new one. It returns the
// last refusal.
func (c *finiteCluster) offer(prefix string, topics, events, bytes int) (refusal error) {
	data := []byte(strings.Repeat("x", bytes))
	for events > 0 {
		batch := make([]protocol.Publish, min(events, 1000, max(1, offerBytes/bytes)))
		for i := range batch {
			c.serial++
			topic := c.serial
			if topics > 0 {
				topic %= topics
			}
			batch[i].Event = protocol.Event{Topic: fmt.Sprint(prefix, ".", topic), ID: fmt.Sprint(c.serial), ContentType: "text/plain", Data: data}
		}
		began := time.Now()
		up := c.up()
		results := c.node(up[c.chance.IntN(len(up))]).Broker.PublishBatch(c.Context(), batch)
		c.slowest = max(c.slowest, time.Since(began))
		for i, r := range results {
			if r.Err != nil {
				refusal = r.Err
				continue
			}
			c.noteAccepted(eventAt{batch[i].Event.Topic, r.Epoch, r.Offset})
		}
		events -= len(batch)
		time.Sleep(100 * time.Millisecond)
	}
	return refusal
}
