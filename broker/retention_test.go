package broker

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

func TestCompactionKeepsWhatIsRetained(t *testing.T) {
	f := newManualFixture(t, time.Now, protocol.Policy{Pattern: "t1", MaxEvents: 1}, protocol.Policy{Pattern: "t2", MaxEvents: 1},
		protocol.Policy{Pattern: "t3", MaxEvents: 1}, protocol.Policy{Pattern: "t4", MaxEvents: 1})
	f.fill(100)
	f.cutSegment()
	f.fill(5)
	p := f.logs[0].partition
	before := segmentsOf(p)[0].Size
	old := segmentsOf(p)[0].Path
	if err := p.Probe().Tidy(); err != nil {
		t.Fatal(err)
	}
	if s := segmentsOf(p)[0]; !s.Sparse() || s.Size*replica.CompactBelow > before || s.Live != 20 {
		t.Fatalf("got %d of %d bytes, %d events, sparse %v; want less than a quarter with 20", s.Size, before, s.Live, s.Sparse())
	}
	if _, err := os.Stat(old); err != nil {
		t.Errorf("the file that a snapshot may name is gone: %v", err)
	}
	if got := f.take(21, "earliest", "t0"); got[19] != "payload 95" {
		t.Errorf("got %q, want all 21 events of t0", got)
	}
	var state bytes.Buffer
	for committed := range 2 {
		if _, err := os.Stat(old); err != nil {
			t.Errorf("the file that the snapshot in place names is gone: %v", err)
		}
		snap, err := p.Snapshot()
		state.Reset()
		if err == nil {
			err = snap.Persist(&state)
		}
		if err != nil {
			t.Fatal(err)
		}
		if committed == 1 { // the first one came to nothing
			snap.Committed()
		}
	}
	if _, err := os.Stat(old); !os.IsNotExist(err) {
		t.Errorf("the replaced file is still there: %v", err)
	}
	if err := p.Restore(&state, ""); err != nil {
		t.Fatal(err)
	}
	if got := f.take(4, "-3", "t0", "t4"); strings.Join(got, ",") != "payload 90,payload 95,payload 0,payload 4" {
		t.Errorf("after a restart: got %q", got)
	}
}

func TestSegmentsThatReplicasCompactDifferentlyHaveDifferentNames(t *testing.T) {
	pair := replicasOf(t, newManualNode, Options{ScrubRate: -1}) // one compacts before a policy, the other after it
	for _, topic := range []string{"a", "b.x", "b.x"} {
		size := 1
		if topic == "a" {
			size = 1000
		}
		pair[0].propose(entryOf(topic, time.Now().UnixNano(), make([]byte, size)))
	}
	pair[0].propose(command.EncodeDelete(time.Now().UnixNano(), "a"))
	pair[1].follow(pair[0], 4)
	pair[1].keepOne()
	pair[1].logs[0].partition.Probe().Trim(time.Now(), time.Now())
	var texts, names []string
	for _, f := range pair {
		f.cutSegment()
		p := f.logs[0].partition
		if err := p.Probe().Tidy(); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(segmentsOf(p)[0].Path)
		if err != nil || !segmentsOf(p)[0].Sparse() {
			t.Fatalf("not compacted: %v", err)
		}
		texts, names = append(texts, string(text)), append(names, filepath.Base(segmentsOf(p)[0].Path))
	}
	if texts[0] == texts[1] || names[0] == names[1] {
		t.Errorf("%q differ: %v; want different names", names, texts[0] != texts[1])
	}
}

func TestATopicThatIsEmptyForAnHourIsForgotten(t *testing.T) {
	f := newManualFixture(t, time.Now, protocol.Policy{Pattern: "short", MaxAge: "1s"})
	f.publish("short", "1")
	f.publish("long", "1")
	cursor := f.subscribe("earliest", "short").Cursor()
	p := f.logs[0].partition
	at := time.Now()
	for _, later := range []time.Duration{2 * time.Second, time.Minute, time.Hour, 2 * time.Hour} {
		p.Probe().Trim(at.Add(min(later, time.Hour)), at.Add(min(later, time.Hour)))
		f.forgetUnused(p, at.Add(later))
	}
	if topicOf(p, "short") != nil || topicOf(p, "long") == nil {
		t.Fatalf("%d topics are left, want long alone", p.Probe().Contents().Topics)
	}
	f.want(f.subscribe(cursor, "short"), "gap short 1-1 expired")
	again := f.publish("short", "2")
	if again.Offset != 1 || again.Epoch == 1 {
		t.Errorf("it came back as %+v, want a new epoch", again)
	}
	f.want(f.subscribe(cursor, "short"), "gap short 1-1 expired", "2")
	f.want(f.subscribe("earliest", "short"), "2")
}

func TestAReaderFromBeforeAllTombstonesIsToldOfAGap(t *testing.T) {
	f := newManualFixture(t, time.Now)
	f.publish("a", "1")
	cursor := f.subscribe("earliest", "a", "b").Cursor()
	p := f.logs[0].partition
	f.forgetForGood("a")
	if _, remembered := p.Probe().Topic("a"); remembered {
		t.Fatalf("a is remembered still")
	}
	f.publish("a", "2")
	f.want(f.subscribe(cursor, "a"), "gap a 0-0 epoch_changed", "2")
	f.want(f.subscribe("earliest", "a"), "2")
}

func TestARestartKeepsWhatIsRetained(t *testing.T) {
	f := newManualFixture(t, time.Now)
	p := f.logs[0].partition
	f.publish("keep", "0") // segment 1: alive
	f.cutSegment()
	f.publish("x", "1") // segment 2: x's oldest
	f.cutSegment()
	f.publish("x", "2")
	f.publish("x", "3") // segment 3: x, retained
	f.cutSegment()
	f.publish("y", "1") // segment 4: y's
	f.cutSegment()
	f.publish("keep", "9")
	state := snapOf(t, p)
	cat := &catalog.Catalog{ClusterID: testCluster, Partitions: [][]string{{"self"}}, Policies: []protocol.Policy{{Pattern: "x", MaxEvents: 2}}}
	inSnapshot := len(f.logs[0].entries)
	f.SetCatalog(cat)
	f.logPolicies()
	f.propose(command.EncodeDelete(time.Now().UnixNano(), "y"))
	p.Probe().Trim(time.Now(), time.Now())
	f.want(f.subscribe("earliest", "x"), "2", "3")
	if err := p.Restore(state, ""); err != nil {
		t.Fatal(err)
	}
	for i, entry := range f.logs[0].entries[inSnapshot:] {
		p.Apply(uint64(inSnapshot+i+1), entry)
	}
	f.want(f.subscribe("earliest", "x"), "2", "3")
}

func TestRetentionAfterASnapshotIsAGapAfterRestart(t *testing.T) {
	f := newManualFixture(t, time.Now)
	p := f.logs[0].partition
	for i := 1; i <= 3; i++ {
		f.publish("a", fmt.Sprint(i))
	}
	cursor := f.want(f.subscribe("earliest", "a"), "1", "2", "3")
	for i := 4; i <= 6; i++ {
		f.publish("a", fmt.Sprint(i))
	}
	f.cutSegment()
	for i := 7; i <= 9; i++ {
		f.publish("a", fmt.Sprint(i))
	}
	state := snapOf(t, p)
	f.SetCatalog(&catalog.Catalog{ClusterID: testCluster, Partitions: [][]string{{"self"}}, Policies: []protocol.Policy{{Pattern: "a", MaxEvents: 2}}})
	f.logPolicies()
	p.Probe().Trim(time.Now(), time.Now()) // removes the first segment
	f.SetCatalog(&catalog.Catalog{ClusterID: testCluster, Partitions: [][]string{{"self"}}})
	if err := p.Restore(state, ""); err != nil {
		t.Fatal(err)
	}
	f.want(f.subscribe(cursor, "a"), "gap a 4-6 expired", "7", "8", "9")
	info, _ := f.Topic(context.Background(), "a")
	if info.FirstOffset != 7 {
		t.Errorf("first offset %d, want 7", info.FirstOffset)
	}
}

func TestAReaderOfAPatternIsToldOfForgottenTopics(t *testing.T) {
	f := newManualFixture(t, time.Now)
	f.publish("old.a", "1")
	cursor := f.subscribe("earliest", "old.*").Cursor()
	f.forgetForGood("old.a")
	got, _ := drain(t, f.subscribe(cursor, "old.*"), 3)
	if len(got) == 0 {
		t.Errorf("event 1 of old.a is gone and the reader was told nothing")
	}
	f.want(f.subscribe("earliest", "old.*")) // who begins now has missed nothing
}

func TestWhatRetentionTookBeforeACrashIsAGapForAPattern(t *testing.T) {
	f := newManualFixture(t, time.Now)
	p := f.logs[0].partition
	f.publish("a", "a1")
	f.publish("b.x", "x1")
	cursor := f.first("earliest")
	if err := f.DeleteTopic(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	f.cutSegment()
	state, entries := snapOf(t, p), len(f.logs[0].entries)
	f.publish("b.x", "x2")
	f.keepOne()
	p.Probe().Trim(time.Now(), time.Now()) // removes the segment that the snapshot names
	if err := p.Restore(state, ""); err != nil {
		t.Fatal(err)
	}
	for i, entry := range f.logs[0].entries[entries:] {
		p.Apply(uint64(entries+i+1), entry)
	}
	f.want(f.subscribe(cursor, "**"), "gap b.x 1-1 expired", "x2")
	f.want(f.subscribe("earliest", "**"), "x2")
}

func TestALogAppliedAgainUnderNewPoliciesHidesNoGap(t *testing.T) {
	f := newManualFixture(t, time.Now)
	p := f.logs[0].partition
	state := snapOf(t, p)
	f.publish("a", "a1")
	f.publish("b.x", "x1")
	f.publish("b.x", "x2")
	cursor := f.first("earliest")
	f.keepOne()
	if err := p.Restore(state, ""); err != nil {
		t.Fatal(err)
	}
	for i, entry := range f.logs[0].entries {
		p.Apply(uint64(i+1), entry)
	}
	f.want(f.subscribe(cursor, "**"), "gap b.x 1-1 expired", "x2")
	f.want(f.subscribe("earliest", "**"), "a1", "x2")
}

func TestAReaderOfALaggingReplicaMissesNoGapAtAnotherOne(t *testing.T) {
	pair := replicas(t, Options{ScrubRate: -1}, protocol.Policy{Pattern: "b.*", MaxEvents: 2})
	for range 5 {
		pair[0].propose(entryOf("b.x", time.Now().UnixNano(), make([]byte, 1)))
	}
	pair[1].follow(pair[0], 3)          // of five
	cursor := pair[1].first("earliest") // event 2
	s := pair[0].subscribe(cursor, "**")
	b, err := s.Pull(10)
	if err != nil || len(b.Items) != 3 || b.Items[0].Gap == nil || b.Items[0].Gap.To != 3 {
		t.Errorf("after event 2, of which 4 and 5 are left: got %+v, %v, want a gap up to 3", b.Items, err)
	}
}

func TestWhatARestoreLeavesOutIsAGapForAPattern(t *testing.T) {
	f := newManualFixture(t, time.Now)
	restore := func(events []protocol.Event) {
		t.Helper()
		if _, err := f.Restore(t.Context(), 7, events); err != nil {
			t.Fatal(err)
		}
	}
	restore(kept("a", 1, 2))
	cursor := f.first("earliest")
	restore(kept("a", 7, 1))
	b, err := f.subscribe(cursor, "**").Pull(10)
	if err != nil || len(b.Items) != 2 || b.Items[0].Gap == nil || b.Items[0].Gap.To != 6 {
		t.Errorf("after event 1, of which 7 is left: got %+v, %v, want a gap up to 6", b.Items, err)
	}
}
