package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/protocol/sleep"
)

const capacityPeriod = 10 * time.Second

// capacitySettings has the setting of each limit that all clients of a node share.
var capacitySettings = map[string]string{"connections": "max-connections", "readers": "max-readers", "client_memory": "max-client-memory"}

// capacityWatch warns of a limit at which the node has refused clients in each of the last two periods, and of a
// heap that nears the memory limit.
type capacityWatch struct{ latest atomic.Value }

// run samples the heap and how often each limit was reached, until ctx ends.
func (w *capacityWatch) run(ctx context.Context, log *slog.Logger, reached func() map[string]uint64) {
	var oldest, previous map[string]uint64
	heap := heapWatch{log: log}
	for sleep.For(ctx, capacityPeriod) {
		warnings := heap.observe(readHeapUse())
		now := reached()
		for limit, setting := range capacitySettings {
			if now[limit] > previous[limit] && previous[limit] > oldest[limit] {
				warnings = append(warnings, fmt.Sprintf("it refuses clients because it has reached --%s; raise that limit, or add nodes", setting))
			}
		}
		slices.Sort(warnings)
		w.latest.Store(warnings)
		oldest, previous = previous, now
	}
}

func (w *capacityWatch) warnings() []string {
	list, _ := w.latest.Load().([]string)
	return list
}
