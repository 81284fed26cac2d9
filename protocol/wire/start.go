package wire

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

// StartKind is the kind of a [Start].
type StartKind uint8

// The kinds of start position.
const (
	StartUnset    StartKind = iota // not given: earliest for polls, latest for streams
	StartEarliest                  // the oldest event that is kept
	StartLatest                    // only new events
	StartLast                      // the last N events of each topic
	StartTime                      // the first event at or after a time
	StartCursor                    // after a cursor
	StartOffset                    // at an offset of one topic; between nodes only
)

// A Start is the position where a reader begins: the parameter after.
type Start struct {
	Kind   StartKind
	Cursor string    // StartCursor: its text
	N      int       // StartLast: events per topic; StartOffset: the offset
	Time   time.Time // StartTime; for StartLast, the time to count back from (zero: the end of the log)

	// Arrival marks a StartTime that stands for latest: the reader subscribed at that time, so the loss of a later event is
	// a gap for it.
	Arrival bool
}

// ParseStart reads a start position: a cursor, "earliest", "latest", "-N",
// "@" and a time (see [input.Time]), or "@10m" (that long before now). An empty string
// is [StartUnset]. Errors carry [protocol.BadCursor].
func ParseStart(s string, now time.Time) (Start, error) {
	switch {
	case s == "":
		return Start{}, nil
	case s == "earliest":
		return Start{Kind: StartEarliest}, nil
	case s == "latest":
		return Start{Kind: StartLatest}, nil
	case isLastN(s):
		n, err := strconv.Atoi(s[1:])
		if err != nil || n > protocol.MaxLastEvents {
			return Start{}, protocol.BadCursor.Errorf("after=%s: the number after - must be 0 to %d", protocol.Quote(s), protocol.MaxLastEvents)
		}
		return Start{Kind: StartLast, N: n}, nil
	case s[0] == '@':
		t, err := parseWhen(s[1:], now)
		if err != nil {
			return Start{}, protocol.BadCursor.Errorf("after=%s: %v; a duration such as @10m or @7d counts back from now", protocol.Quote(s), err)
		}
		// Logs and cursors hold positive int64 nanoseconds; 0 means no time.
		if ns := input.UnixNano(t); ns < 1 || ns == math.MaxInt64 {
			t = time.Unix(0, max(ns, 1))
		}
		return Start{Kind: StartTime, Time: t}, nil
	}
	return Start{Kind: StartCursor, Cursor: s}, nil
}

// isLastN reports whether s is a number such as "-5". A cursor may begin with "-", too,
// but is longer.
func isLastN(s string) bool {
	return len(s) > 1 && len(s) < 12 && s[0] == '-' && strings.Trim(s[1:], "0123456789") == ""
}

func parseWhen(s string, now time.Time) (time.Time, error) {
	t, err := input.Time(s)
	if err != nil {
		if ago, err := input.Duration(s); err == nil && ago >= 0 {
			return now.Add(-ago), nil
		}
	}
	return t, err
}
