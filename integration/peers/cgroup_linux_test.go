package peers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// withMemory returns the options of a node on a machine with so many bytes. The kernel enforces that size if
// PUSHD_CGROUP names a memory cgroup in which the benchmark may create others. Otherwise the node only gets the Go
// memory limit that it would derive.
func withMemory(b *testing.B, bytes int) peer.AgentOptions {
	parent := os.Getenv("PUSHD_CGROUP")
	if parent == "" {
		return peer.AgentOptions{Env: []string{fmt.Sprint("GOMEMLIMIT=", bytes/100*85)}}
	}
	group, err := os.MkdirTemp(parent, "pushd-")
	rig.Must(b, err)
	b.Cleanup(func() { rig.Must(b, os.Remove(group)) })
	limit := filepath.Join(group, "memory.max")
	_, err = os.Stat(limit)
	if err != nil { // cgroup v1
		limit = filepath.Join(group, "memory.limit_in_bytes")
	}
	rig.Must(b, os.WriteFile(limit, fmt.Append(nil, bytes), 0o600))
	return peer.AgentOptions{Wrapper: []string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(group, "cgroup.procs")}}
}
