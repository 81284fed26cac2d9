package catalog

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestASplitMovesTopicsOnlyFromTheParentToTheChild(t *testing.T) {
	for base := 1; base <= MaxPartitions/2; base++ {
		for i := range 200 {
			topic := fmt.Sprint("t.", i)
			was := uint16(wire.TopicHash(topic) % uint64(base))
			for r := (Routing{Base: base}); r.Count() <= MaxPartitions; r.Splits++ {
				got := r.PartitionOf(topic)
				if got != was && (r.Splits == 0 || int(got) != r.Count()-1 || r.Parent(got) != was || r.Shard(was).Owns(topic)) {
					t.Fatalf("%+v: %s moved from %+v to partition %d", r, topic, r.Shard(was), got)
				}
				if was = got; !r.Shard(got).Owns(topic) {
					t.Fatalf("%+v: %+v does not own %s", r, r.Shard(got), topic)
				}
			}
		}
	}
}

func TestSplitCommandsAreValidatedAndSurviveASnapshot(t *testing.T) {
	m := NewStateMachine()
	for i, step := range []struct {
		command Command
		want    protocol.Code
	}{
		{CreateCluster{ClusterID: "c", Partitions: 3, Node: PutNode{ID: "a"}}, ""},
		{BeginSplit{0}, protocol.BadRequest},
		{BeginSplit{9}, protocol.BadRequest},
		{BeginSplit{96}, protocol.BadRequest},
		{BeginSplit{12}, ""},
		{Split{Child: 4}, protocol.Internal},
		{Split{3, 7, 9}, ""},
		{Split{3, 7, 9}, ""},
		{Split{3, 8, 10}, protocol.Internal},
		{BeginSplit{12}, ""},
		{BeginSplit{6}, protocol.Conflict},
	} {
		err, _ := m.Apply(uint64(i+1), step.command.Encode()).(error)
		if (err == nil) != (step.want == "") || err != nil && protocol.CodeOf(err) != step.want {
			t.Fatalf("%+v: got %v, want %q", step.command, err, step.want)
		}
	}
	var text bytes.Buffer
	if err := (&Snapshot{m.Current()}).Persist(&text); err != nil || !bytes.Contains(text.Bytes(), []byte(`"version":4`)) {
		t.Fatalf("got %s and %v, want version 4", &text, err)
	}
	m = NewStateMachine()
	err := m.Restore(&text, "")
	if c := m.Current(); err != nil || !c.Splitting() || c.Routing() != (Routing{3, 1}) || !slices.Equal(c.Splits, []Split{{3, 7, 9}}) {
		t.Errorf("got %+v and %v, want one split of 3 partitions", c, err)
	}
}
