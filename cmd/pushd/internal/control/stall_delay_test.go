package control

import (
	"testing"
	"time"
)

func TestRequestsWaitLongerOnlyForADiskThatIsSlowButServes(t *testing.T) {
	for sync, want := range map[time.Duration]time.Duration{
		time.Millisecond:       10 * time.Millisecond,
		500 * time.Millisecond: 5 * time.Second,
		failingSync:            maxDiskDelay,
		failingSync + 1:        0,
		time.Hour:              0,
	} {
		if got := diskDelay(sync); got != want {
			t.Errorf("with syncs of %v: got %v, want %v", sync, got, want)
		}
	}
}
