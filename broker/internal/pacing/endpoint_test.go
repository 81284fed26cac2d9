package pacing

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

var firstFailure = time.Unix(1e9, 0)

// fail notes a failure at a time after firstFailure, and returns that time.
func fail(e *Endpoint, f Failure, after time.Duration) time.Time {
	f.Began, f.Ended = firstFailure.Add(after), firstFailure.Add(after)
	e.Fail(&f)
	return f.Began
}

func TestAnEndpointIsDeadAfterFiveDaysOfObservedFailures(t *testing.T) {
	const never = 60 * day
	for name, test := range map[string]struct {
		events, retries, apart time.Duration // each event fails for the time of its retries, in requests that are so far apart
		restarts               bool          // daily
		want                   time.Duration
	}{
		"busy":                           {time.Minute, 0, time.Minute, false, 5 * day},
		"busy, restarts":                 {time.Minute, 0, time.Minute, true, 5*day + 30*time.Minute},
		"longest backoff, restarts":      {3 * day, 3 * day, 6 * time.Hour, true, 5*day + 6*time.Hour},
		"one request a day":              {day, 0, day, false, 5 * day},
		"an event every four days":       {4 * day, 3 * day, time.Hour, false, 5 * day},
		"a weekly event":                 {7 * day, 3 * day, time.Hour, false, 9 * day},
		"a weekly event, restarts":       {7 * day, 3 * day, time.Hour, true, 7*day + time.Hour},
		"an hour of failures every week": {7 * day, time.Hour, time.Minute, false, never},
		"one request a week, restarts":   {7 * day, 0, day, true, never},
	} {
		e, at := &Endpoint{}, time.Duration(0)
		for ; at < never; at += test.apart {
			if test.restarts && at%day == 0 {
				e = &Endpoint{Failing: e.Failing}
			}
			if at%test.events > test.retries {
				continue
			}
			now := fail(e, Failure{}, at)
			if e.IsDead(now) {
				break
			}
		}
		if at != test.want {
			t.Errorf("%s: got a dead endpoint after %v, want %v", name, at, test.want)
		}
	}
}

func TestAClockThatWasAheadLeavesNoFailureInTheFuture(t *testing.T) {
	var e Endpoint
	for _, at := range []time.Duration{0, 365 * day, time.Minute} {
		now := fail(&e, Failure{}, at)
		if e.IsDead(now) || e.Failing > now.UnixMilli() {
			t.Errorf("at %v: got dead %v and failing since %v, want neither death nor a later time", now, e.IsDead(now), time.UnixMilli(e.Failing))
		}
	}
}

func TestAnAddressIsBlockedForGoodOnlyAfterAnHourOfRequests(t *testing.T) {
	for apart, want := range map[time.Duration]bool{maxProbe: true, blockedDisable: false} {
		var e Endpoint
		for at := time.Duration(0); at <= blockedDisable; at += apart {
			fail(&e, Failure{Blocked: true}, at)
		}
		if got := e.IsBlockedForGood(firstFailure.Add(blockedDisable)); got != want {
			t.Errorf("requests %v apart: got %v, want %v", apart, got, want)
		}
	}
}

func TestThrottlingAfterAQuietWeekStartsWithTheShortestPause(t *testing.T) {
	var e Endpoint
	for at := time.Duration(0); at < 3*day; at += 6 * time.Hour {
		fail(&e, Failure{Throttled: true}, at)
	}
	now := fail(&e, Failure{Throttled: true}, 10*day)
	if got := time.UnixMilli(e.Hold).Sub(now); got != 2*time.Second {
		t.Errorf("got a pause of %v, want 2s", got)
	}
}
