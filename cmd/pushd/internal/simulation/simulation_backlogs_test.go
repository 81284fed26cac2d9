package simulation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	backlogDays = 40
	stepsPerDay = 3
)

var (
	stuckKinds = []readerKind{disabledWebhook, abandonedConsumer, pausedWebhook, wildcardConsumer, abandonedWebhook}

	// topicCounts are a few large topics, many small ones, and a new topic per event.
	topicCounts = []int{2, 100, 0}
)

// TestDisksSurviveStuckReaders plays 40 days of a steady workload that fits its disks with the ordinary retention, and
// would fill them within days if the stuck readers kept everything. Only a stuck consumer's topics may refuse an event, that
// consumer and the healthy readers lose none, and the others lose none without a gap. Every publish is prompt.
// With the short log, a follower that misses one batch needs a snapshot, which does not fit beside its backlog.
//
// PUSHD_SEED is the first seed, PUSHD_DISK_SEEDS their number, and PUSHD_DISK_MIB the size of the median disk.
func TestDisksSurviveStuckReaders(t *testing.T) {
	if testing.Short() {
		t.Skip("a history writes gigabytes")
	}
	first, size := number("PUSHD_SEED", 2), int64(number("PUSHD_DISK_MIB", 80))*mib
	for seed := first; seed < first+number("PUSHD_DISK_SEEDS", 1); seed++ {
		for log, snapshotBytes := range map[string]int64{"long": volumeSnapshotBytes, "short": size / 64} {
			t.Run(fmt.Sprintf("seed %d with a %s log", seed, log), func(t *testing.T) {
				chance := newChance(uint64(seed), 2)
				sizes := []int64{size - chance.Int64N(size/10), size, size + chance.Int64N(size)}
				chance.Shuffle(len(sizes), func(i, j int) { sizes[i], sizes[j] = sizes[j], sizes[i] })
				onVolumesWithLog(t, 1+seed%2, sizes, snapshotBytes, func(c *finiteCluster) {
					c.chance = chance
					newBacklogHistory(c, seed, size).play()
				})
			})
		}
	}
}

// TestAFollowerThatMissesABatchNeedsNoSecondCopy has the disks end their segments at different events, so a snapshot would
// share few files with the follower, and would not fit beside its backlog.
func TestAFollowerThatMissesABatchNeedsNoSecondCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("the backlog costs seconds of CPU")
	}
	const eventBytes, backlogBytes = 64 << 10, 22 * mib
	onVolumes(t, 1, []int64{80 * mib, 80 * mib, 80 * mib}, func(c *finiteCluster) {
		follower := (c.leader() + 1) % simFounders
		small := c.volumes[follower]
		small.change(func() { small.size = 40 * mib })
		stuck := c.addReader(pausedWebhook, "stuck")
		c.must(c.offer(stuck.prefix, 0, backlogBytes/eventBytes, eventBytes))
		time.Sleep(spaceWithin)

		c.Crash(follower)
		c.must(c.offer(stuck.prefix, 0, offerBytes/eventBytes, eventBytes))
		for _, i := range c.up() {
			group, _ := c.node(i).probe().Replica(0)
			c.must(group.Snapshot())
		}

		c.stopFor(time.Minute) // a leader that keeps running would resend the batch from memory
		if free, total := small.space(); free < total/10 {
			t.Errorf("%s, want at least the minimum on each", c.describeSpace())
		}
	})
}

// backlogHistory is a cluster with a steady stream of events for each group of topics.
type backlogHistory struct {
	*finiteCluster
	streams    []backlogStream
	eventBytes int
	stuck      []*accountedReader
	worked     *accountedReader
	wasShort   bool
}

type backlogStream struct {
	reader         *accountedReader
	topics, events int // events per step
}

// newBacklogHistory publishes a sixth of the median disk per day.
func newBacklogHistory(c *finiteCluster, seed int, size int64) *backlogHistory {
	const stuckEvents, healthyEvents = 20, 5
	h := &backlogHistory{finiteCluster: c, eventBytes: int(size / 6 / stepsPerDay / (3*stuckEvents + healthyEvents))}
	for i, topics := range topicCounts {
		r := c.addReader(stuckKinds[(seed*2+i)%len(stuckKinds)], fmt.Sprint("stuck", i))
		h.stuck, h.streams = append(h.stuck, r), append(h.streams, backlogStream{r, topics, stuckEvents})
		c.Note("the %s has %d topics", r.kind, topics)
	}
	shared := fmt.Sprint("stuck", c.chance.IntN(len(topicCounts)))
	h.stuck = append(h.stuck, c.addReader(pausedWebhook, shared))
	c.addReader(healthyWebhook, "healthy")
	h.worked = c.addReader(healthyConsumer, "healthy")
	h.streams = append(h.streams, backlogStream{h.worked, 10, healthyEvents})
	return h
}

func (h *backlogHistory) play() {
	const step = 24 * time.Hour / stepsPerDay
	for range backlogDays * stepsPerDay {
		h.publish()
		switch n := h.chance.IntN(30); {
		case n == 0:
			h.restartOnFullDisks(step)
		case n < 20:
			h.stopFor(step)
		default:
			h.runFor(step)
		}
	}
	if !h.wasShort {
		h.Error("the status never named a stuck reader on a short disk")
	}
	for _, r := range h.readers {
		if slices.Contains(h.stuck, r) && r.kind != abandonedConsumer {
			h.catchUp(r)
		} else {
			h.wantNoLoss(r)
		}
	}
	time.Sleep(spaceWithin)
	for _, s := range h.streams {
		h.must(h.offer(s.reader.prefix, s.topics, 1, h.eventBytes))
	}
}

func (h *backlogHistory) publish() {
	h.Note("after %v, %s", h.elapsed, h.describeSpace())
	for _, s := range h.streams {
		err := h.offer(s.reader.prefix, s.topics, s.events, h.eventBytes)
		if err != nil && (s.reader.kind != abandonedConsumer || protocol.CodeOf(err) != protocol.BacklogFull) {
			h.Fatalf("after %v, a topic of the %s: %v\n%s\n%s", h.elapsed, s.reader.kind, err, h.describeSpace(), h.warnings())
		}
	}
	if h.slowest > promptWithin {
		h.Fatalf("after %v, a publish took %v without a fault\n%s", h.elapsed, h.slowest, h.describeSpace())
	}
	h.runWorker(h.worked)
	time.Sleep(time.Second)
	h.wasShort = h.wasShort || slices.ContainsFunc(h.stuck, h.isNamedAsLargest)
	time.Sleep(spaceWithin)
	h.readReports()
}

func (h *backlogHistory) restartOnFullDisks(d time.Duration) {
	h.Note("the disks are full")
	h.leave(0.5)
	h.crashAll()
	h.elapsed += d
	h.setClocks(h.elapsed, h.elapsed, h.elapsed)
	for i := range simFounders {
		h.start(i)
	}
	time.Sleep(2 * spaceWithin)
	h.removeForeignFiles() // a consumer's jobs may have left nothing to free
	h.within(time.Minute, "all nodes ready", h.whole)
	time.Sleep(time.Second)
}

// isNamedAsLargest reports whether the status says that a reader holds the most disk space.
func (c *finiteCluster) isNamedAsLargest(r *accountedReader) bool {
	return slices.ContainsFunc(strings.Split(c.warnings(), "\n"), func(warning string) bool {
		return strings.Contains(warning, r.id) && strings.Contains(warning, "the most disk space")
	})
}
