package proc

import (
	"os"
	"runtime"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// The servers have one CPU, and who loads them another.
const serverCPU, clientCPU = 0, 1

// DivideCPUs gives this process its CPU until the benchmark ends.
func DivideCPUs(b *testing.B) {
	b.Helper()
	if runtime.NumCPU() < 2 {
		b.Skip("server and clients need a CPU each")
	}
	var before unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		b.Fatal(err)
	}
	pin(b, clientCPU)
	b.Cleanup(func() { bind(b, &before) })
}

// pin has every thread of this process, and those to come, run on one CPU.
func pin(b *testing.B, cpu int) {
	b.Helper()
	var set unix.CPUSet
	set.Set(cpu)
	bind(b, &set)
}

func bind(b *testing.B, set *unix.CPUSet) {
	b.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		b.Fatal(err)
	}
	for _, t := range threads {
		id, _ := strconv.Atoi(t.Name())
		if err := unix.SchedSetaffinity(id, set); err != nil && err != unix.ESRCH {
			b.Fatalf("a thread on one CPU: %v", err)
		}
	}
}

// onServerCPU calls start on a thread whose children get the servers' CPU.
func onServerCPU(start func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		return err
	}
	set.Set(serverCPU)
	if err := unix.SchedSetaffinity(0, &set); err != nil {
		return err
	}
	defer func() { _ = unix.SchedSetaffinity(0, &before) }()
	return start()
}
