package consumer

import (
	"reflect"
	"testing"
)

var exampleState = State{
	Floor: 70, Until: 90, Hold: 1_700_000_000_000, Failing: 1_600_000_000_000,
	Open: []OpenEvent{
		{Position: 3},
		{Position: 5, Topic: "orders.eu"},
		{Position: 69, Attempts: 3, First: 1_500_000_000_000, Next: 1_500_000_018_000, Tries: 4},
	},
}

func TestAConsumersStateComesBackAsItWas(t *testing.T) {
	for _, want := range []State{{}, {Floor: 1 << 40}, exampleState} {
		got, err := ReadState(AppendState(nil, &want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
	if n := len(AppendState(nil, &State{Floor: 10_000_000, Failing: 1_600_000_000_000})); n > 27 {
		t.Errorf("a consumer without open events takes %d bytes, want at most 27", n)
	}
}

func TestApplyingAStateAllocatesNothingPerOpenEvent(t *testing.T) {
	s := State{Floor: 1000}
	for position := range s.Floor {
		s.Open = append(s.Open, OpenEvent{Position: position + 1, Topic: "orders.eu"})
	}
	set, changes := Set{"c": {Epoch: 1}}, []Change{{Kind: Progress, ID: "c", Epoch: 1, State: AppendState(nil, &s)}}
	if allocs := testing.AllocsPerRun(10, func() { _ = set.Apply(changes, 0) }); allocs > 2 || len(set["c"].State) == 0 {
		t.Errorf("got %v allocations and %d stored bytes, want at most 2 and the state", allocs, len(set["c"].State))
	}
}

func FuzzReadConsumerState(f *testing.F) {
	f.Add(AppendState(nil, &exampleState))
	f.Add([]byte{1, 0, 0, 0, 1, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := ReadState(b)
		if isState(b) != (err == nil) {
			t.Errorf("%x: the check disagrees with the reader, which returns %v", b, err)
		}
		if err != nil {
			return
		}
		again, err := ReadState(AppendState(nil, &s))
		if err != nil || !reflect.DeepEqual(again, s) {
			t.Errorf("%x: read %+v, written and read again %+v, %v", b, s, again, err)
		}
	})
}
