package schedule

import (
	"slices"
	"testing"
	"time"
)

func newTimers(slots int) *Timers {
	now := time.Unix(1e9, 0)
	return &Timers{Began: now, Now: now, Due: make(deadlines, slots)}
}

func TestADeadlinePassesOnceAtTheFirstTickAfterIt(t *testing.T) {
	c := newTimers(4)
	c.Due[1], c.Due[3] = c.TickAt(c.Now.Add(time.Second)), c.TickAt(c.Now.Add(time.Second+1))
	var got []int32
	for step := range 6 {
		if ticked := c.Advance(c.NextTick()); !ticked {
			t.Fatalf("step %d: the clock did not tick", step)
		}
		got = append(got, slices.Collect(c.Due.Passed(c.Tick))...)
		if want := []int32{1, 3}[:min(max(step-2, 0), 2)]; !slices.Equal(got, want) {
			t.Errorf("after %v: got slots %v, want %v", c.Now.Sub(c.Began), got, want)
		}
	}
}

func TestTheClockDoesNotTickBetweenTwoTicks(t *testing.T) {
	c := newTimers(0)
	if c.Advance(c.Now.Add(TickLength - 1)) {
		t.Error("got a tick too early")
	}
	if !c.Advance(c.Now.Add(1)) {
		t.Error("got no tick when it was time")
	}
}

func TestAStandstillOfTheProcessExtendsDeadlines(t *testing.T) {
	c := newTimers(1)
	c.Due[0] = c.TickAt(c.Now.Add(10 * time.Second))
	c.CheckTokenAt(0, c.Now.Add(65*time.Second))
	c.Advance(c.Now.Add(time.Minute))
	if left := time.Duration(c.Due[0]-c.Tick) * TickLength; left != 10*time.Second {
		t.Errorf("a connection: got %v left of 10 s after a standstill, want all", left)
	}
	if left := time.Duration(c.Tokens[0]-c.Tick) * TickLength; left != 5*time.Second {
		t.Errorf("a token: got %v left of 65 s after a minute's standstill, want 5 s", left)
	}
	c.Advance(c.Now.Add(time.Hour))
	if c.Tokens[0] != c.Tick+1 {
		t.Errorf("got a token that ended meanwhile due in %d ticks, want the next one", c.Tokens[0]-c.Tick)
	}
}
