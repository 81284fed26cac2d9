package oracle

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// playSchedule plays a script with one step per second, and returns the verdict. An id is a key's letter and a digit.
//
//	a1=9    schedules event a1 for second 9
//	a2-     cancels the key a
//	a1@9    publishes a1 at second 9
//	a1@9/3  the same, while the subscriber's clock shows second 3
//
// A request that ends in "!" found a pending event, and one that ends in "?" got no response.
func playSchedule(script string) error {
	var s Schedule
	var offset uint64
	for i, step := range strings.Fields(script) {
		var second, received int64
		if n, _ := fmt.Sscanf(step[3:], "%d/%d", &second, &received); n < 2 {
			received = second
		}
		id, now, at := step[:2], time.Unix(int64(i), 0), time.Unix(second, 0)
		if step[2] == '@' {
			offset++
			if err := s.Published(Publication{Event{Topic: "t", ID: id, Offset: offset}, at, time.Unix(received, 0)}); err != nil {
				return err
			}
			continue
		}
		r := ScheduleRequest{
			Call: Call{Node: "n1", Began: now, Ended: now.Add(time.Millisecond)}, Topic: "t", Key: id[:1], ID: id,
			Cancel: step[2] == '-', Delay: at.Sub(now), Due: at, WasPending: strings.HasSuffix(step, "!"),
		}
		if strings.HasSuffix(step, "?") {
			r.Outcome, r.Due = Unknown, time.Time{}
		}
		s.Requested(r)
	}
	return s.Check()
}

func TestScheduleFindsEveryBrokenPromise(t *testing.T) {
	for script, want := range map[string]string{
		"a1=9 a1@9":      "",
		"a1=9 a1@99":     "",
		"a1=9":           "never published",
		"a1=9 a1@9 a1@9": "published again",
		"a1@9":           "nobody scheduled",

		"a1=9 a2-!":            "",
		"a1=1 a1@1 a2-":        "",
		"a1=9 a2=8! a2@8":      "",
		"a1=1 a1@1 a2=8 a2@8":  "",
		"a1=9 a2-! a3=9 a3@9":  "",
		"a1=9 a2-! a1@9":       "canceled or replaced",
		"a1=8 a2=9! a1@8 a2@9": "canceled or replaced",
		"a1=9 a2-":             "never published",
		"a1=9 a2=9 a2@9":       "never published",
		"a1=9 a2=9!":           "never published",
		"a1=9 a2-! a3-!":       "the empty key",
		"a1=9! a1@9":           "the empty key",

		"a1=9 a1@9/8": "",
		"a1=9 a1@8":   "published 1s before it was due",
		"a1=9 a1@9/3": "received before it was due",

		"a1=9?":                "",
		"a1=9? a1@9":           "",
		"a1=9 a2-?":            "",
		"a1=9 a2-? a1@9":       "",
		"a1=9 a2=9? a2@9":      "",
		"a1=9 a2=9? a1@9 a2@9": "",
		"a1=9? a1@9 a1@9":      "published again",
		"a1=9? a1@3":           "received before it was due",

		"a1=9 b1=8 b1@9 a1@9":  "",
		"a1=1 a1@1 b1=0 b1@3":  "",
		"a1=8? b1=9 b1@9 a1@9": "",
		"a1=9 b1=8 a1@9 b1@9":  "overtook",
		"a1=9 b1=9 b1@9 a1@9":  "overtook",
	} {
		t.Run(script, func(t *testing.T) { wantWrong(t, playSchedule(script), want) })
	}
}

func TestScheduleFindsASkippedOffset(t *testing.T) {
	var s Schedule
	wantWrong(t, s.Published(Publication{Event: Event{Topic: "t", ID: "a", Offset: 2}}), "want 1")
}
