//go:build ci

package chaos

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
)

// The entry that frees the space follows events for which the follower has no room.
func TestAFullFollowerThatLagsFreesItsDiskAndCatchesUp(t *testing.T) {
	t.Parallel()
	dir, nodes := disks.Small(t, 200), harness.NewNodes(t, 3, "--partitions", "1")
	first, full := nodes[0], nodes[2]
	full.Dir = dir
	for _, p := range nodes {
		p.Serve()
	}
	first.WaitReplicas(3)
	for range 13 {
		first.Store("deleted", strings.Repeat("d", 1e6))
		first.Store("trimmed", strings.Repeat("t", 1e6))
		first.Store("keep", "k")
	}
	first.WaitWhole(3)
	free := func() int64 {
		var s syscall.Statfs_t
		if err := syscall.Statfs(dir, &s); err != nil {
			t.Fatal(err)
		}
		return int64(s.Bavail) * s.Bsize
	}
	filled, size := time.Now(), int64(0)
	full.WaitFor("a disk that stays full after the node has shrunk its log", func() bool {
		if extra := free() - 4<<20; extra > 0 && allocate(fmt.Sprint(dir, "-filler-", size), extra) == nil {
			filled, size = time.Now(), size+extra
		}
		return time.Since(filled) > 3*time.Second
	})
	first.Store("keep", "more")
	first.Change("DELETE", "/v1/topics/deleted", "")
	first.Put("/v1/policies/trimmed", `{"max_events":1}`)
	full.WaitFor("free space", func() bool { return free() > 25<<20 })
	first.WaitWhole(3)
	first.Kill()
	full.Store("keep", "last") // the quorum needs this node
	if kept, trimmed := len(full.Everything("keep")), len(full.Everything("trimmed")); kept != 15 || trimmed != 1 {
		t.Errorf("got %d and %d events, want 15 and 1", kept, trimmed)
	}
}
