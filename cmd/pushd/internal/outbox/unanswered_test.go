package outbox

import (
	"maps"
	"slices"
	"testing"
)

func TestOnlyARowWithoutAnAnswerIsSentAsItWas(t *testing.T) {
	u := unanswered{}
	u.record([]row{{version: version{1, "old"}, sent: true, published: true}, {version: version{2, "old"}, sent: true}, {version: version{3, "old"}}})
	rows := []row{{version: version{1, "new"}}, {version: version{2, "new"}}, {version: version{3, "new"}}}
	u.restore(rows)
	for i, want := range []string{"new", "old", "new"} {
		if rows[i].xmin != want {
			t.Errorf("row %d: got the %s version, want the %s one", rows[i].seq, rows[i].xmin, want)
		}
	}
	rows[1].sent, rows[1].published = true, true
	u.record(rows)
	if len(u) != 0 {
		t.Errorf("after the answer: got %v, want no rows", u)
	}
}

func TestAnUnansweredRowIsForgottenWhenItIsNotPending(t *testing.T) {
	for more, want := range map[bool][]int64{true: {2, 3}, false: {2}} {
		u := unanswered{1: {}, 2: {}, 3: {}}
		u.prune([]row{{version: version{seq: 2}}}, more)
		if got := slices.Sorted(maps.Keys(u)); !slices.Equal(got, want) {
			t.Errorf("more = %v: got the rows %v, want %v", more, got, want)
		}
	}
}
