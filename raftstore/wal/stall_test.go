package wal

import (
	"testing"
	"time"
)

func TestAStallIsTheTimeLostToSlowSyncs(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for name, c := range map[string]struct {
		syncs         []time.Duration // one after the other, five times
		idle, current time.Duration   // afterwards
		want          Stall
	}{
		"prompt":                     {syncs: []time.Duration{slowSync}, want: Stall{slowSync, 0}},
		"slow":                       {syncs: []time.Duration{s}, want: Stall{s, 5 * s}},
		"slow, and then idle":        {syncs: []time.Duration{s}, idle: time.Hour, want: Stall{s, 5 * s}},
		"throttled":                  {syncs: []time.Duration{s, s, 100 * ms}, want: Stall{100 * ms, 9500 * ms}},
		"busy":                       {syncs: []time.Duration{600 * ms, 400 * ms, 400 * ms}, want: Stall{400 * ms, 0}},
		"hung":                       {syncs: []time.Duration{ms}, current: 7 * s, want: Stall{7 * s, 7 * s}},
		"recovered after a long day": {syncs: []time.Duration{5 * time.Hour, ms}, idle: maxStall, want: Stall{ms, 0}},
	} {
		var clock stallClock
		now := time.Now()
		for range 5 {
			for _, sync := range c.syncs {
				clock.begin(now)
				now = now.Add(sync)
				clock.end(now)
			}
		}
		if now = now.Add(c.idle); c.current > 0 {
			clock.begin(now)
		}
		if got := clock.read(now.Add(c.current)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
