package schedule

import (
	"iter"
	"math"
	"time"
)

const (
	TickLength = 250 * time.Millisecond // deadlines are rounded up to a tick
	standstill = 2 * time.Second        // if Advance is not called for so long, the process was stopped
)

// Timers are the deadlines of a loop's connections, in ticks of the loop's clock. If
// the process is stopped for a while, the clock stops, too: clients may have sent their
// answers in time, but the process could not read them.
type Timers struct {
	Began time.Time
	Now   time.Time
	Tick  uint32 // ticks from Began to Now

	Due    deadlines // of connections, by their slots
	Tokens deadlines // when to check the connections' tokens; this clock does not stop
}

// deadlines are ticks; 0 is never.
type deadlines []uint32

// Advance sets the time, and reports whether there was a tick.
func (t *Timers) Advance(now time.Time) (ticked bool) {
	if gap := now.Sub(t.Now); gap > standstill {
		t.Began = t.Began.Add(gap)
		t.Tokens.advance(uint32(gap / TickLength))
	}
	t.Now = now
	tick := uint32(now.Sub(t.Began) / TickLength)
	ticked, t.Tick = tick != t.Tick, tick
	return ticked
}

// NextTick returns when the clock ticks next.
func (t *Timers) NextTick() time.Time { return t.Began.Add(time.Duration(t.Tick+1) * TickLength) }

// TickAt returns the first tick at or after a time.
func (t *Timers) TickAt(at time.Time) uint32 {
	d := min(max(at.Sub(t.Began), 1), math.MaxUint32*TickLength) // clamp first: Sub saturates, and rounding up would overflow
	return uint32((d + TickLength - 1) / TickLength)
}

// CheckTokenAt sets when to check a connection's token: at the next tick, or later.
func (t *Timers) CheckTokenAt(slot int32, at time.Time) {
	for int(slot) >= len(t.Tokens) {
		t.Tokens = append(t.Tokens, 0)
	}
	t.Tokens[slot] = max(t.TickAt(at), t.Tick+1)
}

// ForgetToken removes the timer of a connection's token.
func (t *Timers) ForgetToken(slot int32) {
	if int(slot) < len(t.Tokens) {
		t.Tokens[slot] = 0
	}
}

// advance makes all deadlines earlier by a number of ticks.
func (d deadlines) advance(ticks uint32) {
	for slot, at := range d {
		if at != 0 {
			d[slot] = max(at, ticks+1) - ticks
		}
	}
}

// Passed removes the deadlines up to a tick and returns their slots.
func (d deadlines) Passed(tick uint32) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for slot, at := range d {
			if at != 0 && at <= tick {
				d[slot] = 0
				if !yield(int32(slot)) {
					return
				}
			}
		}
	}
}
