package proc

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Clock is the processor time of all of a process's threads, to the
// nanosecond, by the clock that the kernel keeps for each process.
func (p *Process) Clock(b *testing.B) time.Duration {
	b.Helper()
	const everyThread = 2 // CPUCLOCK_SCHED, linux/posix-timers.h
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^p.PID()<<3|everyThread), &ts); err != nil {
		b.Fatalf("processor time of %d: %v", p.PID(), err)
	}
	return time.Duration(ts.Nano())
}

// PercentOfCore returns the CPU that a process uses while f runs.
func (p *Process) PercentOfCore(b *testing.B, f func()) float64 {
	before, began := p.Clock(b), time.Now()
	f()
	return 100 * (p.Clock(b) - before).Seconds() / time.Since(began).Seconds()
}

// AwaitIdle waits until a process has used less than 2% of a core for a second.
func (p *Process) AwaitIdle(b *testing.B) {
	for p.PercentOfCore(b, func() { <-time.After(time.Second) }) >= 2 {
	}
}

// OpenFiles is how many descriptors a process holds.
func (p *Process) OpenFiles() (int, error) {
	list, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.PID()))
	return len(list), err
}

// FileLimit is how many descriptors one process may hold.
func FileLimit(b *testing.B) int {
	b.Helper()
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err != nil {
		b.Fatal(err)
	}
	return int(r.Cur)
}
