package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

func TestADamagedEventIsFetchedFromAnotherReplica(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1})
	pair[0].fill(50)
	pair[1].follow(pair[0], 50)
	pair[0].cutSegment()
	pair[1].cutSegment()
	p := pair[0].logs[0].partition
	path := segmentsOf(p)[0].Path
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	w := segmentsOf(p)[0].Span(20)
	for at := w.From; at < w.To; at++ { // each offset class of a record: length, checksum, position, event
		flip(t, path, at*8+at%8)
		got := pair[0].take(10, "earliest", "t0")
		if got[4] != "payload 20" {
			t.Fatalf("byte %d was damaged: got %q", at-w.From, got)
		}
		if now, _ := os.ReadFile(path); !bytes.Equal(now, good) {
			t.Fatalf("byte %d was damaged, and is not mended", at-w.From)
		}
	}
}

// Replicas write their segments at different times, and a quiet partition keeps its newest events in memory for long.
func TestADamagedEventIsFetchedFromAReplicaThatHasNotWrittenIt(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1})
	pair[0].fill(50)
	pair[1].follow(pair[0], 50)
	pair[0].cutSegment()
	if s := segmentsOf(pair[1].logs[0].partition)[0]; int64(len(s.Unwritten)) != s.Size {
		t.Fatalf("the other replica has %d of %d bytes in memory, want all", len(s.Unwritten), s.Size)
	}
	s := segmentsOf(pair[0].logs[0].partition)[0]
	good, err := os.ReadFile(s.Path)
	if err != nil {
		t.Fatal(err)
	}
	flip(t, s.Path, (s.Span(20).From+12)*8)
	if got := pair[0].take(10, "earliest", "t0"); got[4] != "payload 20" {
		t.Fatalf("got %q, want the damaged event as the fifth", got)
	}
	if now, _ := os.ReadFile(s.Path); !bytes.Equal(now, good) {
		t.Error("the file differs from what it was before the damage")
	}
}

func TestWithoutAnotherReplicaADamagedEventIsRefused(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1})
	pair[0].fill(50) // the other has nothing
	pair[0].cutSegment()
	p := pair[0].logs[0].partition
	flip(t, segmentsOf(p)[0].Path, (segmentsOf(p)[0].Span(20).From+12)*8)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	s := pair[0].subscribe("earliest", "t0")
	for {
		b, err := s.Next(ctx, 100)
		if err != nil {
			if protocol.CodeOf(err) != protocol.Internal {
				t.Errorf("got %v, want a refusal that says to read elsewhere", err)
			}
			return
		}
		if len(b.Items) > 4 {
			t.Fatalf("got %d events, one of them damaged", len(b.Items))
		}
	}
}

func TestAReaderOfADamagedEventIsToldWhatToDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		for range 3 {
			f.publish("a", "payload")
		}
		p := f.logs[0].partition
		if _, err := p.Snapshot(); err != nil { // writes what is in memory
			t.Fatal(err)
		}
		p.Probe().EvictTail()
		if _, err := segmentsOf(p)[0].File.WriteAt([]byte{0xff}, segmentsOf(p)[0].Span(1).From+segment.RecordHead+3); err != nil {
			t.Fatal(err)
		}
		_, err := f.subscribe("earliest", "a").Pull(10)
		e, ok := errors.AsType[*protocol.Error](err)
		if !ok || e.Code != protocol.Internal || strings.Contains(e.Detail, p.SegmentPath("")) || !strings.Contains(e.Detail, "another node") {
			t.Errorf("got %v, want a refusal that says to read at another node, and no path", err)
		}
	})
}

func TestScrubbingFindsDamageThatNobodyReads(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1})
	pair[0].fill(50)
	pair[1].follow(pair[0], 50)
	for _, f := range pair {
		f.cutSegment()
		if err := f.logs[0].partition.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
	}
	p := pair[0].logs[0].partition
	s := segmentsOf(p)[0]
	flip(t, s.Path, s.Span(20).From*8)
	flip(t, s.Path, (s.Span(49).To-1)*8)
	if read := pair[0].repairs.ScrubReplica(p, 1<<30); read == 0 {
		t.Fatal("nothing was read")
	}
	for i := range s.Len() {
		if _, err := s.Span(i).Read(); err != nil {
			t.Errorf("record %d: %v", i, err)
		}
	}
}

// A sealed segment opens without its header, but a damaged index cannot be rebuilt without it.
func TestScrubbingRepairsTheHeaderOfASealedSegment(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		f := replicas(t, Options{ScrubRate: -1})[0]
		f.fill(50)
		if compacted {
			if err := f.DeleteTopic(t.Context(), "t1"); err != nil {
				t.Fatal(err)
			}
		}
		f.cutSegment()
		p := f.logs[0].partition
		if err := p.Probe().Rewrite(); err != nil {
			t.Fatal(err)
		}
		s := segmentsOf(p)[0]
		good, err := os.ReadFile(s.Path)
		if err != nil || s.Sparse() != compacted {
			t.Fatalf("got a segment with compacted=%v and %v, want %v", s.Sparse(), err, compacted)
		}
		for at := range s.Span(0).From {
			flip(t, s.Path, at*8+at%8)
			f.repairs.ScrubReplica(p, 1<<30)
			if now, _ := os.ReadFile(s.Path); !bytes.Equal(now, good) {
				t.Fatalf("compacted=%v: byte %d was damaged, and is not repaired", compacted, at)
			}
		}
		if found, repaired := f.repairs.Counts(); found != uint64(s.Span(0).From) || repaired != found {
			t.Errorf("got %d found and %d repaired, want %d of each", found, repaired, s.Span(0).From)
		}
	}
}

func TestADamagedIndexGivesNoEventsOfAnotherTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		p := f.logs[0].partition
		f.publish("a", "1")
		f.publish("secret", "2")
		f.cutSegment()
		f.publish("a", "3")
		if err := p.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
		s := segmentsOf(p)[0]
		n := s.Len()
		file, err := os.OpenFile(segment.IndexPath(s.Path), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		owners := int64(56 + 12*n) // after the head, the times and the offsets
		var b [4]byte
		if _, err := file.ReadAt(b[:], owners); err != nil { // a's owner
			t.Fatal(err)
		}
		if _, err := file.WriteAt(b[:], owners+4); err != nil {
			t.Fatal(err)
		}
		_ = file.Close()
		r, err := f.subscribe("earliest", "a", "b.*").Pull(10)
		if err != nil {
			t.Fatal(err)
		}
		for _, it := range r.Items {
			if it.Event != nil && it.Event.Topic == "secret" {
				t.Errorf("a reader of a and b.* was given an event of %s", it.Event.Topic)
			}
		}
	})
}

func TestASegmentThatIsTooShortIsDamaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		p := f.logs[0].partition
		for i := range 20 {
			f.publish("a", fmt.Sprint(i))
		}
		f.cutSegment()
		f.publish("a", "last")
		if err := p.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
		state := snapOf(t, p)
		if err := os.Truncate(segmentsOf(p)[0].Path, 100); err != nil {
			t.Fatal(err)
		}
		if err := p.Restore(state, ""); !errors.Is(err, ErrDamaged) {
			t.Errorf("a segment cut to 100 bytes: got %v, want %v", err, ErrDamaged)
		}
	})
}

func TestARecordThatTheDiskCanNotReadIsRepaired(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1})
	pair[0].fill(50)
	pair[1].follow(pair[0], 50)
	for _, f := range pair {
		f.cutSegment()
	}
	p := pair[0].logs[0].partition
	s := segmentsOf(p)[0]
	was := s.File
	s.File, _ = os.OpenFile(s.Path, os.O_WRONLY, 0) // ReadAt fails with an errno that is no EOF, as EIO would
	defer was.Close()                               // the broker closes the other file, after the repair has ended
	if _, err := pair[0].subscribe("earliest", "t0").Pull(5); err != nil {
		t.Errorf("the reader is refused and nothing is repaired: %v", err)
	}
}

func TestADamagedRecordDoesNotKeepOtherSegmentsFromCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1)
		p := f.logs[0].partition
		for seg := range 2 {
			f.publish(fmt.Sprint("keep", seg), "kept")
			for range 50 {
				f.publish("x", "............................................................................")
			}
			f.cutSegment()
		}
		if err := p.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
		w := segmentsOf(p)[0].Span(0)
		flip(t, w.Segment.Path, (w.From+20)*8)
		if err := f.DeleteTopic(context.Background(), "x"); err != nil {
			t.Fatal(err)
		}
		if err := p.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
		if p.Probe().Contents().Replaced == 0 {
			t.Errorf("the second segment, which is whole, was not compacted either")
		}
	})
}

func TestAReplicaWhoseSegmentDiffersIsReported(t *testing.T) {
	reported := make(chan string, 1)
	pair := replicas(t, Options{ScrubRate: -1, Damaged: func(_ uint16, reason string) { reported <- reason }})
	pair[1].SetCatalog(&catalog.Catalog{ClusterID: testCluster, Partitions: [][]string{{"n0", "n0", "n1"}}}) // as if two had what n0 has
	pair[0].fill(50)
	pair[1].follow(pair[0], 49)
	pair[0].cutSegment()
	pair[1].cutSegment()
	sums := pair[0].logs[0].partition.NewChecksums()
	if len(sums) != 1 {
		t.Fatalf("got %d sums to tell, want 1", len(sums))
	}
	for _, f := range pair {
		f.propose(command.EncodeChecksum(1, sums[0]))
	}
	select {
	case reason := <-reported:
		if !strings.Contains(reason, "the other replicas' has") {
			t.Errorf("got %q", reason)
		}
	case <-time.After(10 * time.Second):
		t.Error("nothing was reported")
	}
	if d := pair[0].logs[0].partition.TakeDivergences(); len(d) > 0 {
		t.Errorf("the leader differs from itself: %v", d)
	}
}
