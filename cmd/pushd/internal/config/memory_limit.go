package config

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// goMemoryPercent of the available memory go to the Go runtime. The rest is for the binary, socket buffers and the page cache.
	goMemoryPercent = 85
	// noCgroupLimit and larger values mean unlimited: cgroup v1 reports the largest int64, rounded down to a page.
	noCgroupLimit = 1 << 62
)

// requestedMemory returns the limit that the runtime has parsed from GOMEMLIMIT. It is read before the first change.
var requestedMemory = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })

// ApplyMemoryLimit derives the garbage collector's soft limit from the process's cgroup or the physical memory.
// Without a limit the heap grows to twice the live data, and the kernel kills a node that would have fit.
// GOMEMLIMIT can lower the limit or turn it off. It cannot raise it, because the memory ceiling counts on room above it.
func ApplyMemoryLimit(root fs.FS) {
	if os.Getenv("GOMEMLIMIT") != "off" {
		limitMemory(root, requestedMemory())
	}
}

// limitMemory sets the soft limit to what the machine allows, or to the requested bytes if that is less.
func limitMemory(root fs.FS, requested int64) {
	soft := requested
	if limit := min(cgroupMemory(root), physicalMemory(root)); limit < noCgroupLimit {
		soft = min(requested, limit/100*goMemoryPercent)
	}
	if debug.SetMemoryLimit(-1) != soft {
		debug.SetMemoryLimit(soft)
	}
}

// physicalMemory returns the host's memory in bytes, or noCgroupLimit if it is unknown.
func physicalMemory(root fs.FS) int64 {
	info, _ := fs.ReadFile(root, "proc/meminfo") // absent outside Linux
	var kibibytes int64
	if _, err := fmt.Sscanf(string(info), "MemTotal: %d kB", &kibibytes); err != nil || kibibytes <= 0 {
		return noCgroupLimit
	}
	return kibibytes << 10
}

// cgroupMemory returns the lowest memory limit in bytes of the process's cgroup and its ancestors, for cgroup v1 and v2.
// Walking up also covers containers without a cgroup namespace, whose own group is mounted as the root.
func cgroupMemory(root fs.FS) int64 {
	limit := int64(noCgroupLimit)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // absent outside Linux
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		mount, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if controllers != "" {
			continue
		}
		for dir := path.Join(mount, path.Clean("/"+group)); strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			limit = min(limit, hierarchicalMemory(root, dir))
			for _, file := range files {
				text, _ := fs.ReadFile(root, path.Join(dir, file))
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
					limit = min(limit, n)
				}
			}
		}
	}
	return limit
}

// hierarchicalMemory returns the limit that cgroup v1 reports for a group and all its ancestors,
// including those that are not mounted, as on Amazon ECS.
func hierarchicalMemory(root fs.FS, dir string) int64 {
	stat, _ := fs.ReadFile(root, path.Join(dir, "memory.stat"))
	_, rest, _ := strings.Cut(string(stat), "hierarchical_memory_limit ")
	var limit int64
	if _, err := fmt.Sscan(rest, &limit); err != nil || limit <= 0 {
		return noCgroupLimit
	}
	return limit
}
