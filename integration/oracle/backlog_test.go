package oracle

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A script has one step per second. "a=1" accepts job a at offset 1, "a!" refuses it, and "a?" gets no response.
// "a@1" delivers it at offset 1 and acknowledges it.
func TestBacklogFindsEveryBrokenPromise(t *testing.T) {
	for script, want := range map[string]string{
		"a=1 b=2 c! a@1 d=3 e! b@2 d@3": "",
		"a=1 b? c! a@1 b@2":             "",
		"a=1 b? c! a@1":                 "had room",
		"a=1 b=2 a@1 c! b@2":            "had room",
		"a=1 b=2 c! a@1 b@2 c@3":        "but it was delivered",
		"a=1 b=2 c=3 a@1 b@2 c@3":       "of the full topic",
		"a=1 b=2 b@2 c=3 a@1 c@3":       "of the full topic",
		"a=1 b=2 b@2":                   "0: never",
	} {
		t.Run(script, func(t *testing.T) {
			b := &Backlog{Topic: "t", Bound: 2, Leases: &Leases{}}
			for i, step := range strings.Fields(script) {
				at := time.Unix(int64(i), 0)
				j := Job{Call: Call{Node: "n1", Began: at, Ended: at.Add(time.Millisecond)}, ID: step[:1]}
				_, _ = fmt.Sscan(step[2:], &j.Offset) // only = and @ have one
				if step[1] != '@' {
					j.Outcome = map[byte]Outcome{'=': Stored, '!': Refused, '?': Unknown}[step[1]]
					b.Published(j)
					continue
				}
				lease := &Lease{Call: j.Call, Topic: "t", Offset: j.Offset}
				b.Leases.Granted(lease)
				b.Leases.Settled(lease, Settlement{Call: j.Call, Verb: Ack, Outcome: Stored})
				wantWrong(t, b.Delivered(j.ID, j.Offset), "")
			}
			wantWrong(t, b.Check(), want)
		})
	}
}

func TestAGapExcusesNoUnfinishedEventOfAReplayedConsumer(t *testing.T) {
	l := &Leases{Replayed: true, MaxAttempts: 3}
	playLeases(t, l, "1.1 ack:1.1 gap:1 gap:2")
	wantWrong(t, l.Unfinished("t", 1), "")
	wantWrong(t, l.Unfinished("t", 2), "offset 2 of t was neither")
}
