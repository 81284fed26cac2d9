package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// host is a machine whose node is the only one of its cluster.
type host struct {
	*Clock
	booted time.Time
	ahead  time.Duration // of its wall clock
}

func newHost(uptime, ahead time.Duration) *host {
	h := &host{booted: time.Now().Add(-uptime), ahead: ahead}
	h.Clock = New(Machine{
		Wall:     func() time.Time { return time.Now().Add(h.ahead) },
		Uptime:   func() time.Duration { return time.Since(h.booted) },
		Earliest: time.Now().Add(-year),
	})
	return h
}

func (h *host) readings() []Reading {
	r := h.Read()
	r.Storage = true
	return []Reading{r}
}

// run compares the clocks at both ends of a period.
func (h *host) run(d time.Duration) {
	h.Settle(h.readings(), 1)
	h.Follow(h.readings(), 1)
	time.Sleep(d)
	h.Follow(h.readings(), 1)
}

func (h *host) suspend(d time.Duration) { h.booted, h.ahead = h.booted.Add(-d), h.ahead+d }

func TestHowLongAStepMustPersist(t *testing.T) {
	for name, c := range map[string]struct {
		uptime, from, to, wait time.Duration
		inherited              bool
	}{
		"an hour ahead":                   {uptime: day, to: time.Hour, wait: time.Minute},
		"a day ahead":                     {uptime: day, to: day, wait: 24 * time.Minute},
		"a year ahead":                    {uptime: day, to: year, wait: year / 60},
		"a year back":                     {uptime: day, from: year, wait: time.Minute},
		"a boot at the time of shutdown":  {uptime: time.Minute, from: -30 * day, wait: time.Minute},
		"a boot in 1970, set much later":  {uptime: day, from: -30 * year, wait: time.Minute},
		"a boot beside nodes that ran on": {uptime: time.Minute, to: year, wait: year / 60, inherited: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(c.uptime, c.from)
			if c.inherited {
				h.Settle([]Reading{{Storage: true, State: Known, Time: time.Now(), At: time.Now()}}, 3)
			}
			h.run(5 * time.Minute)
			h.ahead = c.to
			h.run(c.wait - 1)
			want(t, name+", just before", h.Clock, Known, c.from)
			if by, left := h.Pending(); c.to > c.from && (by != c.to-c.from || left != 1) {
				t.Errorf("%s: got a pending step of %v with %v left, want %v and 1ns", name, by, left, c.to-c.from)
			}
			h.run(1)
			want(t, name, h.Clock, Known, c.to)
		})
	}
}

func TestEachStepHasItsOwnWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(day, 0)
		for _, ahead := range []time.Duration{0, year, day, 0, day} {
			h.ahead = ahead
			h.run(23 * time.Minute)
			want(t, ahead.String(), h.Clock, Known, 0)
		}
	})
}

func TestASuspensionCountsAtOnceButHidesNoStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(day, 0)
		h.run(time.Minute)
		earlier := h.readings()
		time.Sleep(time.Millisecond)
		h.suspend(3 * day)
		want(t, "resumed", h.Clock, Known, 3*day)
		h.Follow(earlier, 1)
		want(t, "after a reading from before the suspension", h.Clock, Known, 3*day)
		h.suspend(day)
		h.ahead += year
		h.run(time.Hour)
		want(t, "resumed with a wrong clock", h.Clock, Known, 4*day)
	})
}

func TestTheHostsClockStartsAtItsWallClock(t *testing.T) {
	before := time.Now().Round(0)
	if got := New(Host()).Now(); got.Before(before.Add(-slack)) || got.After(time.Now().Add(slack)) {
		t.Errorf("got %v, want about %v", got, before)
	}
}
