package node

import (
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestANodeWarnsWhileItsLiveHeapIsNearTheLimit(t *testing.T) {
	for _, c := range []struct {
		name       string
		limitBytes uint64
		liveMiB    []uint64
		want       string // per sample, ! for a warning
	}{
		{"a small node with room", 100 << 20, []uint64{10, 74, 74, 74}, "...."},
		{"short bursts", 100 << 20, []uint64{90, 40, 90, 40}, "...."},
		{"no limit", math.MaxInt64, []uint64{1 << 20, 1 << 20}, ".."},
		{"near the threshold", 100 << 20, []uint64{76, 76, 74, 76, 76}, ".!!!!"},
		{"full twice", 100 << 20, []uint64{80, 120, 60, 80, 80}, ".!..!"},
	} {
		var logged, got strings.Builder
		w := heapWatch{log: slog.New(slog.NewTextHandler(&logged, nil))}
		for _, live := range c.liveMiB {
			warnings := w.observe(heapUse{live << 20, c.limitBytes})
			got.WriteByte(".!"[len(warnings)])
		}
		if lines := strings.Count(logged.String(), "\n"); got.String() != c.want || lines != strings.Count(c.want, ".!") {
			t.Errorf("%s: got %s and %d log lines, want %s and a line where a warning begins", c.name, &got, lines, c.want)
		}
	}
}

func TestTheStatusWarnsWhileTheRealHeapIsNearTheRuntimesLimit(t *testing.T) {
	held := make([]byte, 64<<20)
	defer runtime.KeepAlive(held)
	runtime.GC()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	synctest.Test(t, func(t *testing.T) {
		var watch capacityWatch
		go watch.run(t.Context(), slog.New(slog.DiscardHandler), func() map[string]uint64 { return nil })
		for _, c := range []struct {
			limitBytes int
			warnings   int
		}{{len(held), 1}, {1 << 40, 0}} {
			debug.SetMemoryLimit(int64(c.limitBytes))
			time.Sleep(3 * capacityPeriod)
			if got := watch.warnings(); len(got) != c.warnings {
				t.Errorf("with a limit of %d bytes, got the warnings %q", c.limitBytes, got)
			}
		}
	})
}
