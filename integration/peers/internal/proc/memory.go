package proc

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

const MiB = 1 << 20

// ProportionalBytes is the memory that a process has in use, its part of what
// it shares with others.
func (p *Process) ProportionalBytes(b *testing.B) int {
	b.Helper()
	return procBytes(b, fmt.Sprintf("/proc/%d/smaps_rollup", p.PID()), "Pss:")
}

// ResidentBytes is the memory of a process. Unlike ProportionalBytes, it does not grow when other processes of the same
// binary exit.
func (p *Process) ResidentBytes(b *testing.B) int {
	return procBytes(b, fmt.Sprintf("/proc/%d/status", p.PID()), "VmRSS:")
}

// StatusMiB returns a size from the process's status, such as RssAnon or VmHWM.
func (p *Process) StatusMiB(b *testing.B, name string) float64 {
	return float64(procBytes(b, fmt.Sprintf("/proc/%d/status", p.PID()), name+":")) / MiB
}

// PeakDuring returns the most anonymous memory, in MiB, that a process has while f runs.
func (p *Process) PeakDuring(b *testing.B, f func()) (peak float64) {
	done, sampled := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(sampled)
		for {
			peak = max(peak, p.StatusMiB(b, "RssAnon"))
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()
	defer func() {
		close(done)
		<-sampled
	}()
	f()
	return
}

// SlabBytes is the memory of the whole machine's kernel objects, which include sockets.
func SlabBytes(b *testing.B) int { return procBytes(b, "/proc/meminfo", "Slab:") }

// procBytes reads a line such as "Pss: 12 kB".
func procBytes(b *testing.B, file, label string) int {
	b.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, label); ok {
			n, err := strconv.Atoi(strings.Fields(rest)[0])
			if err != nil {
				b.Fatal(err)
			}
			return n << 10
		}
	}
	b.Fatalf("%s has no line %s", file, label)
	return 0
}
