package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/ceiling"
)

func TestAHeapIsCrowdedOnlyAfterTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newMemoryWatch("", 0)
		for second, live := range []uint64{95, 95, 50, 95, 95, 95, 95, 95, 95, 95, 95, 95, 95, 50} {
			time.Sleep(time.Second)
			w.observe(heapUse{liveBytes: live << 20, limitBytes: 100 << 20})
			if got, want := w.limits().Crowded, second == 12; got != want {
				t.Errorf("second %d: got %v, want %v", second, got, want)
			}
		}
	})
}

func TestLargeRequestsAwaitTheCollectorOnlyIfItCanReachTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		stateMiB, goMiB, settingMiB, clientMiB int64
		want                                   bool
	}{
		"a full node of 256 MiB":      {137, 217, 0, 0, true},
		"a full node of 128 MiB":      {67, 108, 0, 0, true},
		"a node with room":            {50, 217, 0, 0, true},
		"a raised ceiling with room":  {50, 217, 512, 0, false},
		"a raised budget for clients": {0, 217, 0, 2048, false},
		"a budget within the limit":   {0, 217, 0, 128, true},
		"a limit below an idle node":  {13, 32, 0, 0, false},
		"a ceiling beyond that limit": {500, 217, 512, 0, false},
	} {
		a := ceiling.Account{State: ceiling.State{Firm: c.stateMiB << 20}, Limits: ceiling.Limits{Runtime: c.goMiB << 20, Setting: c.settingMiB << 20}}
		if got := awaitsCollector(a, c.clientMiB<<20); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTheCeilingIsASizeOrOff(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "2GiB": 2 << 30, " 512 MiB ": 512 << 20, "OFF": 0, "0": -1, "512": -1, "50%": -1, "9999999TiB": -1} {
		got, _, err := parseCeiling(text)
		if (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}
