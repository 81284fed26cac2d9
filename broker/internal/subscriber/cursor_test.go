package subscriber

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// agedCursor returns a cursor whose selectors are all at different positions, in partitions of a billion events.
func agedCursor(f *fixture, selectors []string) string {
	random := rand.New(rand.NewPCG(1, 2))
	list, _ := protocol.ParseSelectors(selectors)
	r := newSubscription(f.Hub, list).state
	for i := range list {
		r.addStarts(f.node.Catalog(), []int{i}, wire.Start{Kind: wire.StartLast})
		r.seen[i] = random.Uint64N(1e9)
	}
	for _, c := range r.cursors {
		c.start, c.position = nil, random.Uint64N(1e9)
		c.limits = replica.Start{Began: 1e9, Since: 2e18 + 1e7*uint64(c.partition), Last: 1000}
	}
	r.begin(true)
	return r.cursorText()
}

func TestTheLargestStartFitsIntoACursor(t *testing.T) {
	f := newFixture(t, 64)
	if n := len(agedCursor(f, append(numberedTopics(protocol.MaxSelectors-1), "w.*"))); n > MaxCursorText {
		t.Errorf("got %d characters, want at most %d", n, MaxCursorText)
	}
}

func TestAnAdditionThatWouldOverflowTheCursorIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 64)
		for patterns := []string{"p.*"}; ; {
			cursor := agedCursor(f, patterns)
			patterns = append(patterns, fmt.Sprint("p", len(patterns), ".*"))
			b, err := f.subscribe(cursor, patterns...).Pull(1)
			if protocol.CodeOf(err) == protocol.BadRequest && len(patterns) > 4 {
				return
			}
			if err != nil || len(b.Cursor) > MaxCursorText {
				t.Fatalf("%d patterns: got %d characters, %v, want at most %d", len(patterns), len(b.Cursor), err, MaxCursorText)
			}
		}
	})
}

func TestACursorWithoutRoomForItsDeferralsGetsOneGapPerSelector(t *testing.T) {
	f, selectors := newFixture(t, 64), []string{"*"}
	for i := range protocol.MaxSelectors - 1 {
		selectors = append(selectors, fmt.Sprint("a.", i))
	}
	s := f.subscribe("latest", selectors...)
	plain := f.want(s)
	owed := replica.Deferral{Until: 1 << 41, Unindexed: 1 << 40, Entry: 1 << 40}
	for _, c := range s.state.cursors {
		c.owe(owed)
	}
	if n := len(s.Cursor()); n > MaxCursorText {
		t.Fatalf("got %d characters, want at most %d", n, MaxCursorText)
	}
	resumed := f.subscribe(s.Cursor(), selectors...)
	var gaps []string
	for _, selector := range resumed.Selectors() {
		gaps = append(gaps, fmt.Sprintf("gap %s 0-0 expired", selector))
	}
	if got := f.want(resumed, gaps...); got != plain {
		t.Errorf("at the end of the log: got %s, want %s", got, plain)
	}
}
