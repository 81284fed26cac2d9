package peers

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/disks"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol/client"
)

const (
	coldRate    = 5 // reads per second
	coldReaders = 32
	coldFor     = 8 * time.Second // each phase
)

var _ = addOverload(overload{name: "cold", title: "cold reads of 1,000,000 topics on a slow disk", run: runCold})

// runCold reads whole topics of which nothing is cached: a few per second, and then as many as the node serves.
func runCold(t *trial) {
	disk := disks.NewSlow(t.B, t.dataset())
	node := t.start(peer.AgentOptions{Name: datasetNode, DataDir: disk.Dir + "/data"})
	at, r := []*peer.Agent{node}, &coldReader{trial: t, client: node.Client(t.B)}
	time.Sleep(2 * time.Second) // for the snapshots that follow a replay
	idle := t.beside(at, func() { time.Sleep(rig.TailSpan) })
	t.report("other users' p99 without reads", "%s", idle)

	evictEvents(t, node)
	before, _ := disk.Reads(t.B)
	steady := t.beside(at, r.readSteadily)
	after, _ := disk.Reads(t.B)
	reads := float64(r.reads.Load())
	t.report("the same at 5 reads/s", "%s", steady)
	t.report("time and bytes per read", "%s ms, %s MB", report.Figure(float64(r.took.Load())/1e6/reads), report.Figure(float64(after-before)/1e6/reads))

	evictEvents(t, node)
	var inFlight, rate float64
	crowded := t.beside(at, func() {
		_, before := disk.Reads(t.B)
		began, done := time.Now(), r.reads.Load()
		r.readGreedily()
		_, after := disk.Reads(t.B)
		inFlight, rate = float64(after-before)/float64(time.Since(began)), float64(r.reads.Load()-done)/time.Since(began).Seconds()
	})
	t.report("other users' p99 beside 32 readers", "%s", crowded)
	t.report("their reads per second", "%s", report.Figure(rate))
	t.Logf("disk reads in flight: %s", report.Figure(inFlight))
}

type coldReader struct {
	trial       *trial
	client      *client.Client
	started     atomic.Uint64
	reads, took atomic.Int64
}

func (r *coldReader) read() {
	t, began := r.trial, time.Now()
	topic := itemTopic(rand.New(rand.NewPCG(1, r.started.Add(1))).IntN(t.scaled(datasetTopics)))
	page, err := r.client.History(t.Context(), []string{topic}, "earliest", 100)
	if err != nil || len(page.Events) != datasetRounds {
		t.Errorf("read %s: got %d events, %v; want %d", topic, len(page.Events), err, datasetRounds)
	}
	r.reads.Add(1)
	r.took.Add(int64(time.Since(began)))
}

func (r *coldReader) readSteadily() {
	var wg sync.WaitGroup
	for range coldRate * coldFor / time.Second {
		wg.Go(r.read)
		time.Sleep(time.Second / coldRate)
	}
	wg.Wait()
}

func (r *coldReader) readGreedily() {
	var wg sync.WaitGroup
	end := time.Now().Add(coldFor)
	for range coldReaders {
		wg.Go(func() {
			for time.Now().Before(end) {
				r.read()
			}
		})
	}
	wg.Wait()
}

// evictEvents drops a node's segments and indexes from the page cache. Mapped pages have to be paged out first.
func evictEvents(t *trial, node *peer.Agent) {
	t.Helper()
	process, err := unix.PidfdOpen(node.PID(), 0)
	rig.Must(t.B, err)
	defer unix.Close(process)
	for line := range strings.Lines(rig.ReadFile(t.B, fmt.Sprintf("/proc/%d/maps", node.PID()))) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil || !isEventFile(strings.TrimSpace(line)) {
			continue
		}
		iovec := [2]uintptr{from, to - from}
		if _, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&iovec)), 1, unix.MADV_PAGEOUT, 0, 0); errno != 0 {
			t.Fatalf("page out %s: %v", line, errno)
		}
	}
	paths, err := filepath.Glob(node.DataDir + "/part/*/*")
	if err != nil || len(paths) == 0 {
		t.Fatalf("got no segments in %s: %v", node.DataDir, err)
	}
	for _, path := range paths {
		if file, err := os.Open(path); err == nil {
			rig.Must(t.B, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
			_ = file.Close()
		}
	}
}
