package space

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const minimum = 1 << 30

func lasting(d time.Duration, free int64) Pressure {
	return Pressure{}.After(0, free, minimum).After(d, free, minimum)
}

func TestLessSpaceOrMoreTimeNeverSparesMore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		free, ms := rapid.Int64Range(0, 40).Draw(t, "tenths"), rapid.Int64Range(0, 12_000).Draw(t, "ms")
		less, longer := rapid.Int64Range(0, free).Draw(t, "less"), rapid.Int64Range(ms, 1e9).Draw(t, "longer")
		a := Decide(lasting(time.Duration(ms)*time.Millisecond, free*minimum/10), 1)
		b := Decide(lasting(time.Duration(longer)*time.Millisecond, less*minimum/10), 1)
		if b.LargeBacklog > a.LargeBacklog || b.AllDeadLetters > a.AllDeadLetters || a.Refuses && !b.Refuses || a.Expires && !b.Expires {
			t.Errorf("got %+v after %+v", b, a)
		}
		if b.Copies && b.Expires {
			t.Errorf("%+v removes jobs although their dead letters have room", b)
		}
	})
}

func TestAnInterruptedShortageBeginsAgain(t *testing.T) {
	got := Decide(lasting(time.Hour, 0).After(time.Second, 2*minimum, minimum).After(time.Hour, 0, minimum), 1)
	if got.LargeBacklog == 0 || got.Expires {
		t.Errorf("got %+v, want small backlogs and jobs spared", got)
	}
}

func TestLargeDeadLettersShareWhatSmallOnesLeave(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		free  int64
		sizes []uint64
		want  uint64
	}{
		{3 * minimum, []uint64{900 * mib, 900 * mib}, Unlimited},
		{3*minimum - 1, []uint64{900 * mib, 900 * mib}, 64 * mib},
		{2*minimum - 1, []uint64{900 * mib}, 64 * mib},
		{2*minimum - 1, []uint64{900 * mib, 4 * mib, 40 * mib}, 30 * mib},
	} {
		if got := Decide(lasting(0, c.free), 1).DeadLetterLimit(c.sizes); got != c.want {
			t.Errorf("%v with %d bytes free: got %d, want %d", c.sizes, c.free, got, c.want)
		}
	}
}

func TestOnlyLargeWritesWaitOnAShortDisk(t *testing.T) {
	for _, c := range []struct {
		free  int64
		bytes int
		want  time.Duration
	}{
		{2 * minimum, 1 << 20, 0},
		{minimum + minimum/4, 10 << 10, 0},
		{minimum + minimum/4, 1 << 20, 78 * time.Millisecond},
		{minimum, 1 << 20, maxDelay},
		{minimum - 1, 1 << 20, 0}, // it is refused
	} {
		if got := lasting(time.Hour, c.free).Delay(c.bytes); got != c.want {
			t.Errorf("%d bytes with %d free: got %v, want %v", c.bytes, c.free, got, c.want)
		}
	}
}
