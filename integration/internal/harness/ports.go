package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// nodePortSpan is more than the distance between the first and the last port that a --port-offset selects.
const nodePortSpan = 50

// FreeOffset is a --port-offset with which the ports of three nodes are free.
func FreeOffset(t *testing.T) int {
	t.Helper()
search:
	for {
		_, port, _ := strings.Cut(FreeAddr(t), ":")
		first, _ := strconv.Atoi(port)
		for _, i := range []int{1, 2, 10, 11, 12, 20, 21, 22, 30, 31, 32, 40, 41, 42} {
			if !takeAddr(fmt.Sprint("127.0.0.1:", first+i)) {
				continue search
			}
		}
		return first - 7340
	}
}

// FreeAddr is a loopback address that nobody listens on just now, over TCP or
// UDP. It lies below the ports that the kernel gives to outgoing connections:
// one of those could take it before the node does. It is given once, since
// whoever asked may not listen on it yet.
func FreeAddr(t testing.TB) string {
	t.Helper()
	// Browsers and fetch refuse port 10080.
	const lowest, ports = 10_100, 9_900 // the scripts of cmd/pushd/cli, which run meanwhile, use 20,000 to 29,999
	for range 1000 {
		addr := fmt.Sprint("127.0.0.1:", lowest+rand.IntN(ports-nodePortSpan))
		if takeAddr(addr) {
			return addr
		}
	}
	t.Fatal("no free port found")
	return ""
}

var takenAddrs sync.Map

// takeAddr says whether the address is free, and was not taken before.
func takeAddr(addr string) bool {
	_, taken := takenAddrs.LoadOrStore(addr, true)
	return !taken && reserve(addr) && isFree(addr)
}

// portLocks has one byte per port. A suite locks the bytes of its ports until it exits, so that no other suite takes the
// port of a node that is down.
var portLocks *os.File

func openPortLocks(dir string) (err error) {
	portLocks, err = os.Create(filepath.Join(dir, "ports.lock"))
	return err
}

// reserve locks the port of addr, and reports false if another process has it.
func reserve(addr string) bool {
	lock := syscall.Flock_t{Type: syscall.F_WRLCK, Start: int64(netip.MustParseAddrPort(addr).Port()), Len: 1}
	return syscall.FcntlFlock(portLocks.Fd(), syscall.F_SETLK, &lock) == nil
}

// isFree says whether nobody listens on the address, over TCP or UDP.
func isFree(addr string) bool {
	stream, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	_ = stream.Close()
	packets, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	_ = packets.Close()
	return true
}
