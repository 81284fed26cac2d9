package topics

import (
	"testing"
	"time"
)

func TestAMomentOrdersRemovalsAndIsAPastDateForOlderNodes(t *testing.T) {
	for _, moment := range []int64{time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano(), 4*era - 2, 4 * era} {
		since := SinceAfter(moment)
		for stamp, want := range map[Removal]bool{Removal(moment - int64(time.Hour)): true, Removal(moment): true, Removal(moment + 1): false, Removal(moment + int64(time.Hour)): false, Unordered: false} {
			if got := stamp.Before(1, since); got != want {
				t.Errorf("stamp %d before a start after %d: got %v, want %v", stamp, moment, got, want)
			}
		}
		if year := time.Unix(0, int64(since)).Year(); !IsMoment(since) || IsMoment(uint64(moment)) || year > 1988 {
			t.Errorf("moment %d: got a start of the year %d, want one that no clock shows", moment, year)
		}
	}
}
