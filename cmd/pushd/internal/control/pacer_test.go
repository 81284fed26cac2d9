package control

import (
	"testing"
	"time"
)

func TestEachNodeHasItsOwnPace(t *testing.T) {
	var p pacer
	began := time.Now()
	for _, attempt := range []struct {
		node  string
		after time.Duration
		want  bool
	}{
		{"a", 0, true},
		{"a", 0, false},
		{"b", transferPeriod / 2, true},
		{"a", transferPeriod - 1, false},
		{"a", transferPeriod, true},
		{"b", transferPeriod, false},
	} {
		if got := p.due(attempt.node, began.Add(attempt.after)); got != attempt.want {
			t.Errorf("%s after %v: got %t, want %t", attempt.node, attempt.after, got, attempt.want)
		}
	}
}
