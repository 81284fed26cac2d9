package consumer

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestARedeliveryReadsWhatWasRequestedAndRemembersTheRest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var r Redelivery
	var pending, covered []bool // by position - 1
	for step := range 400 {
		more := make([]bool, random.IntN(4))
		pending, covered = append(pending, more...), append(covered, more...)
		end := len(pending)
		switch after := max(end-random.IntN(4), 0); {
		case step%40 == 39:
			r = r.Remaining(uint64(end))
			for i := range end {
				pending[i], covered[i] = pending[i] || !covered[i], true
			}
		case len(r.Pending) > 0 && random.IntN(2) == 0:
			r = r.Read(r.Pending[0].UpTo)
			for i := slices.Index(pending, true); i < end && pending[i]; i++ {
				pending[i] = false
			}
		default:
			r = r.From(uint64(after), uint64(end))
			for i := after; i < end; i++ {
				pending[i], covered[i] = true, true
			}
		}
		for i, want := range pending {
			if got := slices.ContainsFunc(r.Pending, func(s Span) bool { return s.After <= uint64(i) && uint64(i) < s.UpTo }); got != want {
				t.Fatalf("step %d, position %d: got pending = %v in %+v", step, i+1, got, r)
			}
		}
		if got, err := ReadState(AppendState(nil, &State{Redelivery: r})); err != nil || !reflect.DeepEqual(got.Redelivery, r) {
			t.Fatalf("step %d: got %+v, %v, want %+v", step, got.Redelivery, err, r)
		}
	}
}

func TestTooManySkippedSpansAreMergedAndNoneIsLost(t *testing.T) {
	var r Redelivery
	for end := uint64(2); end <= 4*maxSpans; end += 2 {
		r = r.From(end-1, end).Read(end)
	}
	if len(r.Skipped) != maxSpans || r.Skipped[0] != (Span{0, 2*maxSpans + 1}) {
		t.Errorf("got %v, want %d spans, of which the first covers the oldest", r.Skipped, maxSpans)
	}
}
