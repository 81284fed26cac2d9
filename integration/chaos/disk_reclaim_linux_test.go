//go:build ci

package chaos

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestAFullDiskFreesItselfWithoutAPublish(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes   int
		release func(p *harness.Process)
	}{
		"deletion on three nodes": {3, func(p *harness.Process) { p.Change("DELETE", "/v1/topics/junk", "") }},
		"lowered policy":          {1, func(p *harness.Process) { p.Put("/v1/policies/junk", `{"max_events":1}`) }},
		"expiry":                  {1, func(p *harness.Process) { p.Put("/v1/policies/junk", `{"max_age":"1s"}`) }},
		"deletion, then a crash":  {1, func(p *harness.Process) { p.Change("DELETE", "/v1/topics/junk", ""); p.Kill(); p.Serve() }},
	} {
		t.Run(name, func(t *testing.T) {
			var dirs []string
			for range c.nodes {
				dirs = append(dirs, disks.Small(t, 200))
			}
			nodes := harness.NewNodes(t, c.nodes, "--partitions", "1")
			for i, p := range nodes {
				p.Dir = dirs[i]
				p.Serve()
			}
			first := nodes[0]
			first.WaitReplicas(c.nodes)
			first.Put("/v1/policies/junk", `{"max_bytes":1000000000}`)
			for range 26 {
				first.Store("junk", strings.Repeat("j", 1e6))
				first.Store("keep", strings.Repeat("k", 1e4))
			}
			first.WaitWhole(c.nodes)
			for _, p := range nodes {
				fill(p, 4) // below a quarter of the minimum
			}
			first.WaitFor("a full disk", func() bool {
				_, said := first.Ask("POST", "/v1/topics/probe/events", "x")
				return strings.Contains(said, string(protocol.DiskFull))
			})
			c.release(first)
			for _, p := range nodes {
				p.Wait("free space", func() error {
					var s syscall.Statfs_t
					if err := syscall.Statfs(p.Dir, &s); err != nil || int64(s.Bavail)*s.Bsize < 25<<20 {
						return fmt.Errorf("%d blocks are free, error %v", s.Bavail, err)
					}
					return nil
				})
			}
			first.Store("keep", "more")
			if got := len(first.Everything("keep")); got != 27 {
				t.Errorf("got %d events, want 27", got)
			}
		})
	}
}
