package testports

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

// Range hands out the blocks of a range of ports in turn, because a parallel test may not have bound its block yet. It is
// safe for concurrent use.
type Range struct {
	first, end, blockSize int
	tried                 atomic.Int32
}

// ForCLI returns the range of package cli. A block has the ports of three nodes with one --port-offset.
func ForCLI() *Range { return &Range{first: 20_000, end: 30_000, blockSize: 23} }

// ForSimulation returns the range of package simulation. A block is one port.
func ForSimulation() *Range { return &Range{first: 30_000, end: 32_700, blockSize: 1} }

// Take returns the first port of a block on which nobody listens.
func (r *Range) Take() (int, error) {
	blocks := (r.end - r.first) / r.blockSize
	start := os.Getpid() * 97 // far from that of a process which started just before
	for range blocks {
		if first := r.first + (start+int(r.tried.Add(1)))%blocks*r.blockSize; r.isFree(first) {
			return first, nil
		}
	}
	return 0, fmt.Errorf("all ports from %d to %d are in use", r.first, r.end-1)
}

func (r *Range) isFree(first int) bool {
	for port := first; port < first+r.blockSize; port++ {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	return true
}
