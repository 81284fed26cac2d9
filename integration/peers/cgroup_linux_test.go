package peers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// withMemory returns the options of a node on a machine with so many bytes. The kernel enforces that size if
// PUSHD_CGROUP names a memory cgroup in which the benchmark may create others. Otherwise the node only gets the Go
// memory limit that it would derive.
func withMemory(b *testing.B, bytes int) agentOptions {
	parent := os.Getenv("PUSHD_CGROUP")
	if parent == "" {
		return agentOptions{env: []string{fmt.Sprint("GOMEMLIMIT=", bytes/100*85)}}
	}
	group, err := os.MkdirTemp(parent, "pushd-")
	must(b, err)
	b.Cleanup(func() { must(b, os.Remove(group)) })
	limit := filepath.Join(group, "memory.max")
	_, err = os.Stat(limit)
	if err != nil { // cgroup v1
		limit = filepath.Join(group, "memory.limit_in_bytes")
	}
	must(b, os.WriteFile(limit, fmt.Append(nil, bytes), 0o600))
	return agentOptions{wrapper: []string{"sh", "-c", `echo $$ >"$0" && exec "$@"`, filepath.Join(group, "cgroup.procs")}}
}
