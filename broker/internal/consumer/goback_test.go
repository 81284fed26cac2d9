package consumer

import (
	"math/rand/v2"
	"testing"
)

// unfinished returns which positions up to 40 a consumer has not finished. The topic of a position is its remainder by 3.
func unfinished(s State) (open [41]bool) {
	for at := range open {
		open[at] = uint64(at) > s.Floor
		for _, o := range s.Open {
			later := o.Topic != "" && o.Position < uint64(at) && o.Topic == string(rune('a'+at%3))
			open[at] = open[at] || o.Position == uint64(at) || later
		}
	}
	return open
}

func randomState(r *rand.Rand) State {
	s := State{Floor: 1 + r.Uint64N(40)}
	streams := map[string]bool{}
	for at := range s.Floor {
		topic := string(rune('a' + (at+1)%3))
		switch r.IntN(6) {
		case 0:
			s.Open = append(s.Open, OpenEvent{Position: at + 1})
		case 1:
			if !streams[topic] {
				s.Open = append(s.Open, OpenEvent{Position: at + 1, Topic: topic})
			}
			streams[topic] = true
		}
	}
	return s
}

func TestAConsumerThatGoesBackSkipsNothing(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		before, start := randomState(r), randomState(r)
		after := before.GoBack(start)
		a, b, got := unfinished(before), unfinished(start), unfinished(after)
		for at := range got {
			if (a[at] || b[at]) && !got[at] {
				t.Fatalf("seed %d: position %d is left out: %+v goes back to %+v, and is %+v", seed, at, before, start, after)
			}
		}
		if _, err := ReadState(AppendState(nil, &after)); err != nil {
			t.Fatalf("seed %d: %+v can't be stored: %v", seed, after, err)
		}
	}
}
