package cli

import (
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/protocol/heap"
)

// A burst of clients that connect leaves about as much garbage as they keep, and
// Go gives memory back only as it allocates on. So once a process has come to
// rest, it collects and gives back, at the price of one collection.
const (
	restLook   = 5 * time.Second
	restQuiet  = 4 << 20  // bytes allocated between two looks that are rest
	restWorth  = 4 << 20  // bytes that may be given back, to be worth it
	restAnew   = 16 << 20 // bytes allocated since the last time
	restAnewOf = 2        // and this share of what was live then
)

// memory is what a process has allocated, in all; holds for objects, dead ones
// too; and held for live ones when it last collected.
type memory struct{ allocated, holds, live uint64 }

// keepSmall applies the memory limit and gives memory back whenever the process rests, until ctx ends.
func keepSmall(ctx context.Context) {
	tick := time.NewTicker(restLook)
	defer tick.Stop()
	before := readMemory()
	given := before
	for {
		config.ApplyMemoryLimit(os.DirFS("/")) // a container can be resized while it runs
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := readMemory()
		if now.rests(before, given) {
			debug.FreeOSMemory()
			now = readMemory()
			given = now
		}
		before = now
	}
}

// rests says whether giving back is worth it, a look after before, and since it
// was given the last time.
func (m memory) rests(before, given memory) bool {
	anew := m.allocated - given.allocated
	return m.allocated-before.allocated <= restQuiet && m.holds >= m.live+restWorth && anew >= restAnew && anew >= given.live/restAnewOf
}

func readMemory() memory {
	now := heap.Read()
	return memory{allocated: now.Allocated, holds: now.Objects + now.Free + now.Unused, live: now.Live}
}
