package client

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// lateJob is an event with a lease of 3 s that a waiting pull returns.
type lateJob struct {
	after   time.Duration   // until the pull returns it
	results []protocol.Code // of its extensions; the last repeats
	delay   time.Duration   // of each extension's response
	proxy   int32           // extensions that a proxy refuses first
	stop    time.Duration   // until the worker stops
}

// consume returns the fake consumer, whose record has "run" for each call of the handler, and the worker's reports.
func (j lateJob) consume(t *testing.T) (*fakeConsumer, string) {
	f := newFakeConsumer()
	time.AfterFunc(j.after, func() { f.events <- "e" })
	f.result = func(action, _ string) protocol.Code {
		if action != "extend" || j.results == nil {
			return ""
		}
		return j.results[min(len(f.settled), len(j.results))-1]
	}
	var extensions atomic.Int32
	c := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) != "extend" {
			f.serve(w, r)
			return
		}
		n := extensions.Add(1)
		if n <= j.proxy {
			http.NotFound(w, r)
			return
		}
		response := httptest.NewRecorder()
		f.serve(response, r)
		sleep.For(r.Context(), j.delay)
		_, _ = response.Body.WriteTo(w)
	})
	reported, err := consumeFor(t, c, j.stop, 1, func(context.Context, LeasedEvent) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.settled = append(f.settled, "run")
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	return f, reported
}

func TestAWorkerConfirmsALeaseThatMayHaveExpired(t *testing.T) {
	const late, slow, stop = 10 * time.Second, 2500 * time.Millisecond, time.Minute
	type codes = []protocol.Code
	for name, c := range map[string]struct {
		job  lateJob
		want string
		lost bool
	}{
		"fresh":             {lateJob{after: 1800 * time.Millisecond, stop: stop}, "run, ack e", false},
		"nearly expired":    {lateJob{after: slow, stop: stop}, "extend e, run, ack e", false},
		"still held":        {lateJob{after: late, stop: stop}, "extend e, run, ack e", false},
		"lost":              {lateJob{after: late, stop: stop, results: codes{protocol.LeaseLost}}, "extend e", true},
		"election":          {lateJob{after: late, stop: stop, results: codes{protocol.NoLeader, ""}}, "extend e, extend e, run, ack e", false},
		"proxy's refusal":   {lateJob{after: late, stop: stop, proxy: 3}, "extend e, run, ack e", false},
		"slow network":      {lateJob{after: late, stop: stop, delay: slow}, "extend e, extend e, run, ack e", false},
		"lost meanwhile":    {lateJob{after: late, stop: stop, delay: slow, results: codes{"", protocol.LeaseLost}}, "extend e, extend e", true},
		"stopped before":    {lateJob{after: late, stop: late - pullGrace/2}, "release e", false},
		"stopped meanwhile": {lateJob{after: late, stop: late + time.Second, delay: slow}, "extend e, release e", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, reported := c.job.consume(t)
				f.want(t, strings.Split(c.want, ", ")...)
				if strings.Contains(reported, "lease_lost") != c.lost {
					t.Errorf("got the reports %q, want lease_lost: %v", reported, c.lost)
				}
			})
		})
	}
}

func TestAWorkerSkipsALeaseThatNoServerConfirms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, reported := lateJob{after: 10 * time.Second, stop: time.Minute, results: []protocol.Code{protocol.NoLeader}}.consume(t)
		f.settled = slices.Compact(f.settled)
		f.want(t, "extend e")
		if !strings.Contains(reported, "the handler was not started") {
			t.Errorf("got the reports %q, want one of the skipped event", reported)
		}
	})
}
