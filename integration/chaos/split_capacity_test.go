package chaos

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	grownPartitions = 12
	historyPayload  = 1 << 10
)

// TestASplitDoublesAClustersCapacity grows 3 nodes and 3 partitions to 6 and 12, with traffic on all five transports
// and in every partition. It logs the slowest publish of each phase, which depends on the machine and is not asserted.
// -run SplitDoubles/1024MiB selects one size.
func TestASplitDoublesAClustersCapacity(t *testing.T) {
	if !harness.LongChaos() {
		t.Skip("stores 1 GiB on each of three nodes; make chaos LONG=1 runs it, and make chaos only with 100 MiB")
	}
	for _, mib := range []int{100, 1024} {
		t.Run(fmt.Sprint(mib, "MiB"), func(t *testing.T) { doubleCapacity(t, mib<<20/historyPayload) })
	}
}

func doubleCapacity(t *testing.T, events int) {
	nodes := harness.NewNodes(t, 6, harness.OpenFlags...)
	harness.ServeAll(nodes[:3])
	nodes[0].Put("/v1/policies/**", `{"max_events":10000000,"max_bytes":1073741824}`)
	harness.PublishMany(t, nodes[0], events, 256, historyPayload)
	firstPage := nodes[0].Page("topic=bench.*&after=earliest&limit=500")
	before := segmentSizes(nodes)
	harness.ServeAll(nodes[3:])
	traffic := aged.StartTraffic(t, nodes)
	pauses := probePartitions(t, traffic)
	traffic.Load.WaitFor(traffic.Load.Acked.Load() + 3000)
	pauses.report("before the split")

	nodes[0].BeginSplit(grownPartitions)
	pauses.await(nodes[0], "splitting", func(s protocol.ClusterStatus) bool { return len(s.Partitions) == grownPartitions && !s.Splitting })
	pauses.await(nodes[0], "rewriting", func(s protocol.ClusterStatus) bool { return s.MovesLeft < 3*grownPartitions/2 })
	pauses.await(nodes[0], "spreading", func(s protocol.ClusterStatus) bool { return !s.Spreading })
	traffic.Advance()
	traffic.WantDelivered()

	after := segmentSizes(nodes)
	wantEven(t, "stored bytes", after, len(nodes))
	const liveRecord = 200 // bytes of a live event, at most
	t.Logf("segments of all nodes: %d MiB before, %d MiB after", harness.Total(before)>>20, harness.Total(after)>>20)
	if limit := harness.Total(before)*101/100 + 3*liveRecord*int(traffic.Load.Acked.Load()); harness.Total(after) > limit {
		t.Errorf("got %d bytes of segments, want at most %d", harness.Total(after), limit)
	}
	offsets := map[string]int{}
	for page := firstPage; ; page = nodes[5].Page("topic=bench.*&limit=1000&after=" + page.Cursor) {
		for _, e := range page.Events {
			if offsets[e.Topic]++; int(e.Offset) != offsets[e.Topic] || strings.Count(string(e.Data), "x") != historyPayload {
				t.Fatalf("got offset %d of %s with %d bytes, want offset %d", e.Offset, e.Topic, len(e.Data), offsets[e.Topic])
			}
		}
		if page.UpToDate {
			break
		}
	}
	if harness.Total(offsets) != events {
		t.Errorf("got %d events of history, want %d", harness.Total(offsets), events)
	}
	wantEven(t, "led writes", ledWrites(t, nodes[0]), len(nodes))
}

// publishPauses tracks the slowest publish of a phase.
type publishPauses struct {
	t *testing.T

	mu    sync.Mutex // guards what follows
	began time.Time
	worst time.Duration
	disk  time.Duration // the slowest sync of probeDisk
}

// probeDisk syncs a small file on the nodes' disk until the test ends. This shows which pauses are stalls of the disk.
func (p *publishPauses) probeDisk() {
	f, err := os.Create(filepath.Join(p.t.TempDir(), "probe"))
	if err != nil {
		p.t.Fatal(err)
	}
	var wg sync.WaitGroup
	p.t.Cleanup(wg.Wait)
	wg.Go(func() {
		defer f.Close()
		for pace := time.Tick(25 * time.Millisecond); p.t.Context().Err() == nil; <-pace {
			began := time.Now()
			_, err := f.WriteAt([]byte{1}, 0)
			if err = cmp.Or(err, f.Sync()); err != nil {
				p.t.Error(err)
				return
			}
			p.mu.Lock()
			p.disk = max(p.disk, time.Since(began))
			p.mu.Unlock()
		}
	})
}

// probePartitions adds a timed publisher for each future partition.
func probePartitions(t *testing.T, f *aged.Traffic) *publishPauses {
	p := &publishPauses{t: t, began: time.Now()}
	p.probeDisk()
	topics := map[uint64]string{}
	for i := 0; len(topics) < grownPartitions; i++ {
		topic := fmt.Sprint("load.probe", i)
		topics[wire.TopicHash(topic)%grownPartitions] = topic
	}
	for partition, topic := range topics {
		c, pace := harness.NewPatientClient(t, f.Nodes, int(partition), harness.ReadyWithin), time.Tick(50*time.Millisecond)
		f.Load.Publish(topic, 1, func(events []client.Event) error {
			<-pace
			began := time.Now()
			_, err := c.PublishEvent(t.Context(), events[0], client.PublishOptions{})
			took := time.Since(began)
			if took > 500*time.Millisecond {
				t.Logf("%s: a publish to partition %d took %v", began.Format(time.StampMilli), partition, took)
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			p.worst = max(p.worst, took)
			return err
		})
	}
	return p
}

// await reports a phase when it ends. It polls slowly, to keep its own load out of the measurement.
func (p *publishPauses) await(node *harness.Process, phase string, ended func(protocol.ClusterStatus) bool) {
	p.t.Helper()
	progress, since := "", time.Now()
	for range time.Tick(250 * time.Millisecond) {
		switch s, err := node.Status(); {
		case err != nil || time.Since(since) > 15*time.Minute:
			p.t.Fatalf("stuck at %q: %v", progress, err)
		case ended(s):
			p.report(phase)
			return
		case s.SplitProgress != progress:
			progress, since = s.SplitProgress, time.Now()
			p.t.Logf("%s: %s", since.Format(time.StampMilli), progress)
		}
	}
}

func (p *publishPauses) report(phase string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.t.Logf("%s: %v, slowest publish %v, slowest sync of an unrelated file %v", phase,
		time.Since(p.began).Round(100*time.Millisecond), p.worst.Round(time.Millisecond), p.disk.Round(time.Millisecond))
	p.began, p.worst, p.disk = time.Now(), 0, 0
}

// segmentSizes returns the bytes of each node's segment files.
func segmentSizes(nodes []*harness.Process) map[string]int {
	sizes := map[string]int{}
	for _, p := range nodes {
		for _, path := range p.Files("part/*/*.seg") {
			if info, err := os.Stat(path); err == nil {
				sizes[p.Name] += int(info.Size())
			}
		}
	}
	return sizes
}

// ledWrites publishes evenly to 1,000 topics, and returns how many of the events each node committed as leader.
func ledWrites(t *testing.T, p *harness.Process) map[string]int {
	led := map[string]int{}
	count := func(sign int) {
		p.WaitWhole(3)
		s, err := p.Status()
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range s.Partitions {
			led[part.Leader] += sign * int(part.Replicas[0].Position)
		}
	}
	count(-1)
	harness.PublishMany(t, p, 6000, 32, 10)
	count(1)
	return led
}

// wantEven requires every node's share to be within 25 % of the mean.
func wantEven(t *testing.T, what string, shares map[string]int, nodes int) {
	t.Helper()
	mean, worst := float64(harness.Total(shares))/float64(nodes), 0.0
	for _, share := range shares {
		worst = max(worst, math.Abs(float64(share)/mean-1))
	}
	t.Logf("%s: within %.1f %% of the mean: %v", what, 100*worst, shares)
	if len(shares) != nodes || mean <= 0 || worst > 0.25 {
		t.Errorf("%s: got %v, want %d nodes within 25 %% of the mean", what, shares, nodes)
	}
}
