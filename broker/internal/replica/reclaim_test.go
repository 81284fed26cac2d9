package replica

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// diskReplica is a replica whose reclaimer, clock and free space the test controls.
type diskReplica struct {
	*fixture
	entries   [][]byte
	repairs   *Repairs
	reclaimer *Reclaimer
	free      int64
	state     []byte // the last snapshot
	covered   int    // entries in it
	erased    int    // entries that the log was asked to erase
}

func newDiskReplica(t *testing.T) *diskReplica {
	d := &diskReplica{fixture: newEmptyFixture(t), free: 1 << 40}
	d.repairs = &Repairs{Running: t.Context(), Log: slog.New(slog.DiscardHandler)}
	d.restart()
	d.setPolicy(protocol.Policy{Pattern: "**"})
	return d
}

func (d *diskReplica) setPolicy(policy protocol.Policy) {
	c := command.PolicyChange{Sequence: d.p.Policies().Sequence() + 1, Rules: command.CurrentRules, Edits: []catalog.PolicyEdit{{Policy: policy}}}
	d.propose(c.Encode())
}

// restart opens the replica again, from its last snapshot and the log.
func (d *diskReplica) restart() {
	d.p.Close()
	d.open(d.p.dir)
	if d.state != nil {
		d.check(d.p.Restore(bytes.NewReader(d.state), ""))
	}
	for i := d.covered; i < len(d.entries); i++ {
		d.p.Apply(uint64(i+1), d.entries[i])
	}
	d.reclaimer = NewReclaimer(d.p, 0, d.repairs.Log)
	d.reclaimer.log = d
}

func (d *diskReplica) propose(entry []byte) {
	d.entries = append(d.entries, entry)
	d.p.Apply(uint64(len(d.entries)), entry)
}

func (d *diskReplica) Snapshot() error {
	s, err := d.p.Snapshot()
	if err != nil {
		return err
	}
	var state bytes.Buffer
	err = s.Persist(&state)
	d.state, d.covered = state.Bytes(), len(d.entries)
	s.Committed()
	return err
}

func (d *diskReplica) Space() (free, minimum int64)       { return d.free, 100 << 20 }
func (d *diskReplica) Shrink()                            {}
func (d *diskReplica) QuorumSpace() (free, minimum int64) { return d.Space() }
func (d *diskReplica) ErasedBefore() time.Time            { return time.Now() }
func (d *diskReplica) Erase()                             { d.erased = d.covered }

func (d *diskReplica) Writable() error {
	if free, minimum := d.Space(); free < minimum {
		return errors.New("full")
	}
	return nil
}

func (d *diskReplica) add(topic, data string) {
	d.propose(entryOf(topic, d.now.UnixNano(), []byte(data)))
}

func (d *diskReplica) remove(topic string) {
	d.propose(command.EncodeDelete(d.now.UnixNano(), topic))
}

// pass lets time go by, in which the reclaimer works.
func (d *diskReplica) pass(duration time.Duration) {
	for end := d.now.Add(duration); d.now.Before(end); d.now = d.now.Add(time.Second) {
		for d.reclaimer.turn(d.now) {
		}
	}
}

func (d *diskReplica) onDisk() (all string) {
	paths, _ := filepath.Glob(filepath.Join(d.p.dir, "*"))
	for _, path := range paths {
		b, _ := os.ReadFile(path)
		all += string(b)
	}
	return all
}

func TestErasureRemovesExactlyTheDeletedEventsAcrossCrashes(t *testing.T) {
	for seed := range uint64(20) {
		d, random := newDiskReplica(t), rand.New(rand.NewPCG(seed, 0))
		kept, deleted, lastDeletion := map[string][]string{}, []string{}, 0
		for i := range 120 {
			switch topic, n := fmt.Sprint("t", random.IntN(5)), random.IntN(20); {
			case n < 9:
				kept[topic] = append(kept[topic], fmt.Sprintf("<event %d>", i))
				d.add(topic, fmt.Sprintf("<event %d>", i))
			case n < 12 && topic != "t0" && kept[topic] != nil:
				d.remove(topic)
				deleted, lastDeletion = append(deleted, kept[topic]...), len(d.entries)
				delete(kept, topic)
			case n < 19:
				d.now = d.now.Add(40 * time.Second)
				d.reclaimer.turn(d.now)
			default:
				d.restart()
			}
		}
		d.pass(maxEraseRest + 2*eraseIdle)
		files := d.onDisk()
		if i := slices.IndexFunc(deleted, func(data string) bool { return strings.Contains(files, data) }); i >= 0 || d.erased < lastDeletion {
			t.Fatalf("seed %d: deleted event %d is on disk, or the log is erased up to %d, want %d", seed, i, d.erased, lastDeletion)
		}
		d.restart()
		for topic, want := range kept {
			if got := d.take(len(want), topic); !slices.Equal(got, want) {
				t.Fatalf("seed %d, %s: got %q, want %q", seed, topic, got, want)
			}
		}
	}
}

func TestRegularDeletionsDoNotAccumulateSegments(t *testing.T) {
	d := newDiskReplica(t)
	var want []string
	for i := range 40 {
		want = append(want, fmt.Sprint(i))
		d.add("kept", want[i])
		d.add("gone", "x")
		d.remove("gone")
		d.pass(2 * eraseIdle)
	}
	d.restart()
	if got, n := d.take(len(want), "kept"), len(d.p.segments); !slices.Equal(got, want) || n > mergeAbove {
		t.Errorf("got %q in %d segments, want all events in at most %d", got, n, mergeAbove)
	}
}

func TestBusyReplicasEndTheirSegmentsAtTheSamePosition(t *testing.T) {
	var active []uint64
	for _, every := range []int{1, 7} {
		d := newDiskReplica(t)
		d.add("gone", "x")
		d.remove("gone")
		for i := range 100 {
			d.add("kept", "y")
			if d.now = d.now.Add(time.Second); i%every == 0 {
				d.reclaimer.turn(d.now)
			}
		}
		active = append(active, d.p.growing().First)
	}
	if active[0] != active[1] || active[0] == 1 {
		t.Errorf("got active segments from %v, want the same new one", active)
	}
}

func TestAFullDiskCompactsTheActiveSegmentOnceTheCopyFits(t *testing.T) {
	d := newDiskReplica(t)
	d.setPolicy(protocol.Policy{Pattern: "b.*", MaxEvents: 1})
	d.add("kept", strings.Repeat("k", 1<<20))
	d.add("b.x", strings.Repeat("junk", 100<<10))
	d.add("b.x", "new")
	for _, step := range []struct {
		free int64
		junk bool
	}{{1 << 40, true}, {compactMargin, true}, {50 << 20, false}} {
		d.free = step.free
		d.pass(3 * time.Second)
		if got := strings.Contains(d.onDisk(), "junk"); got != step.junk {
			t.Errorf("%d bytes free: the removed event is on disk: got %v, want %v", step.free, got, step.junk)
		}
	}
	d.take(2, "kept", "b.x")
}

func TestAnEmptiedIndexFileIsRewrittenWhileEventsAreServed(t *testing.T) {
	d := newDiskReplica(t)
	d.store(50, 5, "t%d")
	d.cutSegment()
	d.pass(time.Second)
	s := d.p.segments[0]
	if err := os.Truncate(segment.IndexPath(s.Path), 0); err != nil {
		t.Fatal(err)
	}
	d.take(50, "**")
	d.repairs.Check(d.p)
	d.pass(time.Second)
	if err := s.CheckIndex(); err != nil {
		t.Errorf("got %v, want a valid index file", err)
	}
}
