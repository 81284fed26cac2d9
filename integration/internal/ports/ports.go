package ports

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// OffsetPorts is the number of consecutive ports that FreeOffset reserves: those that replace 7340 to 7399.
const OffsetPorts = 60

// Blocks of ports have their own range, because single ports at random places would soon leave no block free.
const (
	firstSinglePort = 10_100 // browsers and fetch refuse port 10080
	firstBlockPort  = endOfPorts - portBlocks*OffsetPorts
	endOfPorts      = 20_000 // the tests of cmd/pushd, which run meanwhile, use higher ones
	portBlocks      = 30
)

// blocksTried makes FreeOffset take the blocks in turn, so that it reuses each as late as possible.
var blocksTried atomic.Int32

// FreeOffset returns a --port-offset, and reserves its block of ports until the test ends.
func FreeOffset(t *testing.T) int {
	t.Helper()
	start := os.Getpid() + int(blocksTried.Add(1))
	for i := range portBlocks {
		first := firstBlockPort + (start+i)%portBlocks*OffsetPorts
		if takeBlock(first) {
			t.Cleanup(func() { releasePorts(first, OffsetPorts) })
			return first - 7340
		}
	}
	t.Fatalf("all %d blocks of ports are in use", portBlocks)
	return 0
}

// takeBlock reserves all ports of a block, or none.
func takeBlock(first int) bool {
	for i := range OffsetPorts {
		if !takePort(first + i) {
			releasePorts(first, i)
			return false
		}
	}
	return true
}

// FreeAddr is a loopback address that nobody listens on just now, over TCP or
// UDP. It lies below the ports that the kernel gives to outgoing connections:
// one of those could take it before the node does. It is given once, since
// whoever asked may not listen on it yet.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return loopback(takeSinglePort(t))
}

// TempAddr is [FreeAddr] until the test ends, for a run that starts more processes than there are ports.
func TempAddr(t testing.TB) string {
	t.Helper()
	port := takeSinglePort(t)
	t.Cleanup(func() { releasePorts(port, 1) })
	return loopback(port)
}

func takeSinglePort(t testing.TB) int {
	t.Helper()
	for range 1000 {
		if port := firstSinglePort + rand.IntN(firstBlockPort-firstSinglePort); takePort(port) {
			return port
		}
	}
	t.Fatal("no free port found")
	return 0
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// takenPorts holds the ports of this process, which its own file locks do not exclude.
var takenPorts sync.Map

// takePort reserves a port, unless a test has reserved it or a process listens on it.
func takePort(port int) bool {
	if _, taken := takenPorts.LoadOrStore(port, true); taken {
		return false
	}
	if setPortLock(port, syscall.F_WRLCK) != nil || !isFree(port) {
		releasePorts(port, 1)
		return false
	}
	return true
}

func releasePorts(first, count int) {
	for port := first; port < first+count; port++ {
		_ = setPortLock(port, syscall.F_UNLCK) // otherwise the lock ends with the process
		takenPorts.Delete(port)
	}
}

// portLocks has one byte per port. A suite locks the bytes of its ports, so that no other suite takes the port of a node
// that is down.
var portLocks *os.File

// SharedDir returns the directory through which concurrent suites cooperate, or fallback if the user has no cache.
func SharedDir(fallback string) string {
	cache, err := os.UserCacheDir()
	dir := filepath.Join(cache, "pushd-test")
	if err != nil || os.MkdirAll(dir, 0o755) != nil {
		return fallback
	}
	return dir
}

// Open opens the locks in a directory, usually [SharedDir].
func Open(dir string) (err error) {
	portLocks, err = os.Create(filepath.Join(dir, "ports.lock"))
	return err
}

// setPortLock locks or unlocks a port. Locking fails if another process has the port.
func setPortLock(port int, kind int16) error {
	return syscall.FcntlFlock(portLocks.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: kind, Start: int64(port), Len: 1})
}

// isFree says whether nobody listens on a loopback port, over TCP or UDP.
func isFree(port int) bool {
	return canBind(syscall.SOCK_STREAM, port) && canBind(syscall.SOCK_DGRAM, port)
}

// canBind excludes forks, because a child would inherit the socket and keep the port busy until its exec. It cannot use
// package net, which takes the same lock on macOS.
func canBind(socketType, port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, socketType, 0)
	if err != nil {
		return false
	}
	defer func() { _ = syscall.Close(fd) }()
	// Like net.Listen, ignore connections in TIME_WAIT.
	if socketType == syscall.SOCK_STREAM && syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) != nil {
		return false
	}
	return syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}) == nil
}
