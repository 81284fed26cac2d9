package config

import (
	"math"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
)

// cgroupFS is a file system with /proc/self/cgroup and FILE=VALUE entries below /sys/fs/cgroup.
func cgroupFS(groups, files string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(groups)}}
	for file := range strings.FieldsSeq(files) {
		name, value, _ := strings.Cut(file, "=")
		root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(value + "\n")}
	}
	return root
}

func TestTheLowestCgroupMemoryLimitApplies(t *testing.T) {
	for _, c := range []struct {
		groups, files string
		want          int64
	}{
		{"", "", noCgroupLimit},
		{"0::/\n", "memory.max=max", noCgroupLimit},
		{"0::/\n", "memory.max=500 memory.high=max", 500},
		{"0::/a/b\n", "a/memory.max=300 a/b/memory.max=500 c/memory.max=1", 300},
		{"0::/a:b\n", "a:b/memory.max=500 a:b/memory.high=400", 400},
		{"0::/../..\n", "memory.max=500", 500},
		{"5:cpu:/c\n4:memory:/docker/1\n0::/\n", "memory/memory.limit_in_bytes=500 memory/c/memory.limit_in_bytes=1", 500},
		{"4:memory:/\n", "memory/memory.limit_in_bytes=9223372036854771712", noCgroupLimit},
	} {
		if got := cgroupMemory(cgroupFS(c.groups, c.files)); got != c.want {
			t.Errorf("%q with %s: got %d, want %d", c.groups, c.files, got, c.want)
		}
	}
}

func TestGOMEMLIMITLowersTheLimitButCannotRaiseIt(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	const unset = math.MaxInt64
	for _, step := range []struct {
		requested int64
		limit     string
		want      int64
	}{
		{unset, "10000000000", 8.5e9},
		{unset, "max", unset},
		{10e9, "10000000000", 8.5e9},
		{80e9, "10000000000", 8.5e9},
		{80e9, "max", 80e9},
		{8e9, "10000000000", 8e9},
	} {
		limitMemory(cgroupFS("0::/\n", "memory.max="+step.limit), step.requested)
		if got := debug.SetMemoryLimit(-1); got != step.want {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}

func TestOnlyOffKeepsTheRuntimeFromFollowingTheCgroup(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	requested := requestedMemory() // of the test's own environment
	for env, want := range map[string]int64{"": min(requested, 8.5e9), "80GiB": min(requested, 8.5e9), "off": math.MaxInt64} {
		t.Setenv("GOMEMLIMIT", env)
		debug.SetMemoryLimit(math.MaxInt64)
		ApplyMemoryLimit(cgroupFS("0::/\n", "memory.max=10000000000"))
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("GOMEMLIMIT=%s: got %d, want %d", env, got, want)
		}
	}
}

func TestPhysicalMemoryAppliesWithoutALowerCgroupLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for limit, want := range map[string]int64{"max": 8.704e9, "90000000000": 8.704e9, "10000000000": 8.5e9} {
		root := cgroupFS("0::/\n", "memory.max="+limit)
		root["proc/meminfo"] = &fstest.MapFile{Data: []byte("MemTotal:       10000000 kB\nMemFree:  5 kB\n")}
		limitMemory(root, math.MaxInt64)
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("memory.max=%s: got %d, want %d", limit, got, want)
		}
	}
}

func TestTheLimitOfAnUnmountedParentAppliesInCgroupV1(t *testing.T) {
	root := cgroupFS("4:memory:/ecs/task/container\n", "memory/memory.limit_in_bytes=9223372036854771712")
	root["sys/fs/cgroup/memory/memory.stat"] = &fstest.MapFile{Data: []byte("cache 7\nhierarchical_memory_limit 500\nhierarchical_memsw_limit 100\n")}
	if got := cgroupMemory(root); got != 500 {
		t.Errorf("got %d, want 500", got)
	}
}
