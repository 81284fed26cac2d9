package outbox

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// isPending includes an empty error, which migrations and database tools write instead of NULL.
const isPending = `coalesce(error, '') = ''`

// scan selects the rows of a round. A poll reads the first pending rows. A sweep pages through
// all of them, and so gets past denied rows.
type scan struct {
	handled int // rows of its last round

	sweeps bool
	paging bool            // a sweep is in progress
	after  int64           // the seq that it has reached
	began  time.Time       // of that sweep
	due    time.Time       // of the next one
	denied map[string]bool // valid topics whose later rows it does not read
}

func (s *scan) limit() int { return min(max(4*s.handled, minRows), maxRows) }

// reads returns the condition for the rows of the next round.
func (s *scan) reads() string {
	if !s.paging {
		return isPending
	}
	topics := strings.Join(slices.Sorted(maps.Keys(s.denied)), ",") // a valid topic has no character that needs quoting
	return fmt.Sprintf("%s AND seq > %d AND coalesce(topic::text, '') <> ALL(string_to_array('%s', ','))", isPending, s.after, topics)
}

// advance moves past the rows of a committed round, and reports whether the scan has rows left.
func (s *scan) advance(rows []row, more bool, now time.Time) bool {
	if i := slices.IndexFunc(rows, func(r row) bool { return !r.hasOutcome() }); i >= 0 {
		rows, more = rows[:i], true
	}
	if s.handled = len(rows); !s.sweeps {
		return more
	}
	if !s.paging {
		s.began, s.denied = now, map[string]bool{}
	}
	for i := range rows {
		if r := &rows[i]; r.denied != nil && len(s.denied) < maxSkippedTopics && protocol.CheckTopic(r.event.Topic) == nil {
			s.denied[r.event.Topic] = true
		}
	}
	if !more {
		s.paging, s.due = false, now.Add(min(max(sweepPauseFactor*now.Sub(s.began), minSweepPause), maxSweepPause))
	} else if len(rows) > 0 {
		s.paging, s.after = true, rows[len(rows)-1].seq
	}
	return more
}
