package oracle

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// playLeases records a script with one step per second. "1.2" leases offset 1 in attempt 2, for 3.5 s.
// "ack:1.2" settles that lease, and a suffix "!" means lease_lost and "?" no response. "-" waits. A nack has a delay
// of 1.5 s.
func playLeases(t *testing.T, l *Leases, script string) {
	t.Helper()
	verbs := map[string]Verb{"ack": Ack, "nack": Nack, "bury": Bury, "release": Release, "extend": Extend}
	leases := map[string]*Lease{}
	for i, step := range strings.Fields(script) {
		at := time.Unix(int64(i), 0)
		call := Call{Node: "n1", Began: at, Ended: at.Add(time.Millisecond)}
		verb, name, settles := strings.Cut(strings.TrimRight(step, "!?"), ":")
		var offset uint64
		_, _ = fmt.Sscanf(name, "%d", &offset) // only dead and gap use it
		switch {
		case step == "-":
		case verb == "dead":
			l.DeadLetter("t", offset)
		case verb == "gap":
			wantWrong(t, l.Gap("t", offset, offset), "")
		case settles:
			s := Settlement{Call: call, Verb: verbs[verb], Outcome: Stored}
			if outcome, ok := map[byte]Outcome{'!': Refused, '?': Unknown}[step[len(step)-1]]; ok {
				s.Outcome = outcome
			}
			if s.Verb == Nack {
				s.Delay = 1500 * time.Millisecond
			}
			l.Settled(leases[name], s)
		default:
			lease := &Lease{Call: call, Topic: "t", Duration: 3500 * time.Millisecond}
			if _, err := fmt.Sscanf(step, "%d.%d", &lease.Offset, &lease.Attempt); err != nil {
				t.Fatal(err)
			}
			leases[step] = lease
			l.Granted(lease)
		}
	}
}

func TestLeasesFindEveryBrokenPromise(t *testing.T) {
	for script, want := range map[string]string{
		"1.1 ack:1.1 ack:1.1":                       "",
		"1.1 - - - 1.2 ack:1.1! ack:1.2 ack:1.1":    "",
		"1.1 - - 1.2":                               "two live leases",
		"1.1 extend:1.1 - - 1.2":                    "two live leases",
		"1.1 extend:1.1? - - 1.2":                   "",
		"1.1 ack:1.1? 1.2":                          "two live leases",
		"1.1 nack:1.1 1.2":                          "before its delay",
		"1.1 nack:1.1? nack:1.1! 1.3":               "",
		"1.1 release:1.1 1.1":                       "",
		"1.1 - - - 1.1":                             "do not rise",
		"1.2 - - - 1.1":                             "do not rise",
		"1.4":                                       "max_attempts",
		"1.1 ack:1.1!":                              "lost a live lease",
		"1.1 - - - ack:1.1!":                        "",
		"1.1 ack:1.1 - - 1.2":                       "returned after",
		"1.1 ack:1.1? - - 1.2":                      "",
		"1.1 - - - 1.2 ack:1.1":                     "stale receipt",
		"1.1 - - - 1.2 extend:1.1":                  "stale receipt",
		"1.1 ack:1.1 dead:1":                        "acknowledged in time",
		"1.1 bury:1.1? dead:1 - 1.2 ack:1.2":        "",
		"1.1 bury:1.1! dead:1 - 1.2 ack:1.2":        "acknowledged in time",
		"1.1 bury:1.1? bury:1.1 dead:1 1.2 ack:1.2": "acknowledged in time",
		"1.3 - - - dead:1 ack:1.3":                  "",
		"1.3 - - - dead:1 extend:1.3 ack:1.3":       "",
		"1.1 - - - extend:1.1 ack:1.1 dead:1":       "acknowledged in time",
		"1.3 extend:1.3 ack:1.3 dead:1":             "acknowledged in time",
		"1.1 ack:1.1? 2.1":                          "",
		"1.1 2.1 ack:1.1":                           "out of order",
		"2.1":                                       "out of order",
		"1.1 nack:1.1 2.1":                          "out of order",
		"1.1 bury:1.1 2.1 dead:1":                   "",
		"1.3 2.1 dead:1":                            "out of order",
		"1.3 - - - 2.1 dead:1":                      "",
		"dead:1 dead:2 3.1":                         "",
		"1.1 - - - 3.1 1.2 dead:1 dead:2 ack:3.1":   "out of order",
	} {
		t.Run(script, func(t *testing.T) {
			l := &Leases{Ordered: true, MaxAttempts: 3}
			playLeases(t, l, script)
			wantWrong(t, errors.Join(l.Check()...), want)
		})
	}
}

func TestEveryEventIsAcknowledgedDeadLetteredOrInAGap(t *testing.T) {
	l := &Leases{Lossy: true, MaxAttempts: 3}
	playLeases(t, l, "2.1 1.1 ack:1.1 ack:2.1? dead:3 gap:4 5.1 ack:5.1? ack:5.1!")
	wantWrong(t, errors.Join(l.Check()...), "")
	wantWrong(t, l.Unfinished("t", 4), "")
	wantWrong(t, l.Unfinished("t", 5), "offset 5 of t was neither")
	wantWrong(t, l.Unfinished("unseen", 1), "offset 1 of unseen was neither")
	wantWrong(t, new(Leases).Gap("t", 1, 2), "retention keeps them")
}

func TestARefusedRepetitionUndoesOnlyAnUncertainAck(t *testing.T) {
	for first, finished := range map[Outcome]bool{Stored: true, Unknown: false} {
		l, lease := &Leases{Replayed: true}, &Lease{Topic: "a", Offset: 1, Attempt: 1}
		l.Granted(lease)
		l.Settled(lease, Settlement{Verb: Ack, Outcome: first})
		l.Settled(lease, Settlement{Verb: Ack, Outcome: Refused})
		if err := l.Unfinished("a", 1); (err == nil) != finished {
			t.Errorf("after the outcome %v: got %v, want finished=%v", first, err, finished)
		}
	}
}
