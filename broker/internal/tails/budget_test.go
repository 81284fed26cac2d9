package tails

import (
	"math"
	"slices"
	"testing"
)

const limit = 100

// testNode has tails whose events take one byte each.
type testNode struct {
	Budget
	tails [][]Stamp
}

func (n *testNode) add(tail int) {
	n.tails[tail] = append(n.tails[tail], n.Add(1))
	for i, events := range n.tails {
		for len(events) > 0 && !n.Allowance(limit).Keeps(int64(len(events)), events[0]) {
			events = events[1:]
		}
		n.tails[i] = events
	}
}

func TestTailsShareTheBudget(t *testing.T) {
	for _, c := range []struct {
		name   string
		tailOf func(event int) int
		want   []int
	}{
		{"three tails are full however uneven the load", func(e int) int { return min(e/limit, 2) }, []int{100, 100, 100}},
		{"an even load takes one budget", func(e int) int { return e % 6 }, []int{50, 50, 50, 50, 50, 50}},
		{"a busy tail is full beside idle ones, which keep their shares", func(e int) int { return min(e/limit, 5) }, []int{50, 50, 50, 50, 50, 100}},
		{"busy tails divide what the others leave", func(e int) int { return e % 4 }, []int{75, 75, 75, 75, 0, 0}},
	} {
		n := &testNode{tails: make([][]Stamp, len(c.want))}
		for range len(c.want) + 1 {
			n.Join()
		}
		n.Leave()
		for event := range 12 * limit {
			n.add(c.tailOf(event))
		}
		var got []int
		for _, events := range n.tails {
			got = append(got, len(events))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestAHugeLimitKeepsEverything(t *testing.T) {
	var b Budget
	stamp := b.Add(1 << 20)
	if !b.Allowance(math.MaxInt/2).Keeps(1<<20, stamp) {
		t.Error("got the event dropped, want it kept")
	}
}
