package consumer

import (
	"reflect"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestPatchesChangeOnlyTheEventsThatTheyList(t *testing.T) {
	gap := protocol.Gap{Topic: "a", Epoch: 1, From: 2, To: 3, Reason: protocol.GapEpochChanged}
	leased := OpenEvent{Position: 5, Topic: "b", Tries: 1, First: 42, Next: 99}
	set := Set{}
	for _, c := range []struct {
		kind  ChangeKind
		epoch uint64
		state State
	}{
		{Put, 2, State{Floor: 5, Open: []OpenEvent{{Position: 3}, {Position: 4}, {Position: 5, Topic: "b"}}, Gaps: []protocol.Gap{gap, gap}}},
		{Patch, 2, State{Floor: 7, Open: []OpenEvent{{Position: 3, Finished: true}, leased, {Position: 7}}}},
		{Patch, 2, State{Floor: 8, Open: []OpenEvent{{Position: 7, Finished: true}, {Position: 8, Finished: true}}, Gaps: []protocol.Gap{gap}}},
		{Patch, 1, State{Floor: 9, Open: []OpenEvent{{Position: 4, Finished: true}}}},
	} {
		if err := set.Apply([]Change{{c.kind, "c", c.epoch, AppendState(nil, &c.state)}}, 0); err != nil {
			t.Fatal(err)
		}
	}
	want := State{Floor: 8, Open: []OpenEvent{{Position: 4}, leased}, Gaps: []protocol.Gap{gap}}
	if got, _ := set.Get("c"); !reflect.DeepEqual(got.State, want) {
		t.Errorf("got %+v, want %+v", got.State, want)
	}
}

func TestTheLargestStateFitsASnapshotAfterAnyPatches(t *testing.T) {
	topic := strings.Repeat("t", protocol.MaxTopicBytes)
	var s State
	for i := range uint64(MaxOpenEvents) {
		s.Open = append(s.Open, OpenEvent{Position: (i + 1) << 32, Topic: topic, Attempts: 999, Tries: 1000, First: 1 << 35, Next: 1 << 42})
	}
	for range MaxGaps {
		s.Gaps = append(s.Gaps, protocol.Gap{Topic: topic, Epoch: 1 << 60, From: 1 << 60, To: 1 << 60, Reason: protocol.GapEpochChanged})
	}
	set, encoded := Set{}, AppendState(nil, &s)
	for _, kind := range []ChangeKind{Put, Patch, Patch} {
		err := set.Apply([]Change{{kind, "c", 1, encoded}}, 0)
		if got, _ := set.Get("c"); err != nil || len(set["c"].State) > maxConsumerState || !reflect.DeepEqual(got.State, s) {
			t.Fatalf("got %d bytes with %d open events, %v, want the same state in at most %d", len(set["c"].State), len(got.State.Open), err, maxConsumerState)
		}
	}
	t.Logf("%d bytes", len(encoded))
}
