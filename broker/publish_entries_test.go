package broker

import (
	"slices"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
)

func TestWaitingSubmissionsShareAnEntryUpToItsLimits(t *testing.T) {
	type size struct{ events, bytes int }
	for name, c := range map[string]struct {
		waiting []size
		want    []int // submissions of each entry
	}{
		"at the limit of events":     {[]size{{command.MaxEvents - 1, 1}, {1, 1}}, []int{2}},
		"beyond the limit of events": {[]size{{command.MaxEvents - 1, 1}, {2, 1}, {1, 1}}, []int{1, 2}},
		"at the limit of bytes":      {[]size{{1, maxBatchBytes - 1}, {1, 1}}, []int{2}},
		"beyond the limit of bytes":  {[]size{{1, maxBatchBytes - 1}, {1, 2}, {1, 1}}, []int{1, 2}},
		"a larger event":             {[]size{{1, 1}, {1, 2 * maxBatchBytes}, {1, 1}}, []int{1, 1, 1}},
	} {
		b := &batcher{proposers: 1, released: true}
		for _, s := range c.waiting {
			b.waiting = append(b.waiting, &submission{events: s.events, proposals: make([]byte, s.bytes)})
		}
		var got []int
		for len(b.waiting) > 0 {
			got = append(got, len(b.nextEntry()))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got entries of %v submissions, want %v", name, got, c.want)
		}
	}
}
