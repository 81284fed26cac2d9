package node

import (
	"fmt"
	"log/slog"

	"github.com/pushd/pushd/protocol/heap"
)

// Shares of the Go runtime's memory limit. The less room the live heap leaves, the more often the collector runs.
const (
	heapWarnPercent  = 75
	heapClearPercent = 65 // lower, so that a heap near the threshold does not repeat the warning
)

// heapUse is the heap that survived the last collection, and the Go runtime's memory limit.
type heapUse struct{ liveBytes, limitBytes uint64 }

func readHeapUse() heapUse {
	now := heap.Read()
	return heapUse{now.Live, now.Limit}
}

func (u heapUse) exceeds(percent uint64) bool { return u.liveBytes > u.limitBytes/100*percent }

// heapWatch warns once the live heap has been near the limit in two consecutive samples.
type heapWatch struct {
	log      *slog.Logger
	previous heapUse
	warning  bool
}

// observe takes a sample, and returns the warnings for the status. It logs when a warning begins.
func (w *heapWatch) observe(now heapUse) []string {
	switch {
	case w.warning:
		w.warning = now.exceeds(heapClearPercent)
	case now.exceeds(heapWarnPercent) && w.previous.exceeds(heapWarnPercent):
		w.warning = true
		w.log.Warn("live heap is near the memory limit; add memory or reduce the load", "live_bytes", now.liveBytes, "go_limit_bytes", now.limitBytes)
	}
	w.previous = now
	if !w.warning {
		return nil
	}
	return []string{fmt.Sprintf("its live heap is near the memory limit (GOMEMLIMIT is %d MiB), so it slows down and may be killed; add memory or reduce the load", now.limitBytes>>20)}
}
