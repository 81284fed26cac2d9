package ports

import (
	"log"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
)

// These tests share the port locks with the suites that run meanwhile, but need no binary.
func TestMain(m *testing.M) {
	if err := Open(SharedDir(os.TempDir())); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func TestAnOffsetReservesEveryPortThatTheGuideMayUse(t *testing.T) {
	offset := FreeOffset(t)
	for port := 7340; port <= 7399; port++ {
		if takePort(port + offset) {
			t.Errorf("another test can take the port that replaces %d", port)
		}
	}
}

func TestBlocksAreReusedOnlyAfterTheirTestsEnd(t *testing.T) {
	held := FreeOffset(t)
	for range 2 * portBlocks {
		t.Run("", func(t *testing.T) {
			if got := FreeOffset(t); max(got-held, held-got) < OffsetPorts {
				t.Errorf("got the offset %d, whose ports overlap those of %d", got, held)
			}
		})
	}
}

func TestABlockWithAListenerIsSkippedAndNotHeld(t *testing.T) {
	var first int
	var stray net.Listener
	if !t.Run("leave a listener", func(t *testing.T) {
		first = 7340 + FreeOffset(t)
		var err error
		if stray, err = net.Listen("tcp", loopback(first+OffsetPorts-1)); err != nil {
			t.Fatal(err)
		}
	}) {
		return
	}
	defer func() { _ = stray.Close() }()
	if takeBlock(first) {
		t.Fatal("got the block, although its last port is in use")
	}
	for port := first; port < first+OffsetPorts; port++ {
		if _, held := takenPorts.Load(port); held {
			t.Errorf("port %d is still reserved", port)
		}
	}
}

func TestProbingLeavesAPortFreeWhileProcessesStart(t *testing.T) {
	runProcess := func() {
		if err := exec.Command("true").Run(); err != nil {
			t.Error(err)
		}
	}
	runProcess() // the first start also tests for pidfd, with a clone that ignores syscall.ForkLock
	port := 7340 + FreeOffset(t)
	started := make(chan struct{})
	defer func() { <-started }()
	go func() {
		defer close(started)
		for range 100 {
			runProcess()
		}
	}()
	for isFree(port) {
		select {
		case <-started:
			return
		default:
		}
	}
	t.Error("the port is in use after a probe")
}

func TestATemporaryAddressIsReservedUntilItsTestEnds(t *testing.T) {
	var port int
	t.Run("", func(t *testing.T) {
		if port = int(netip.MustParseAddrPort(TempAddr(t)).Port()); takePort(port) {
			t.Errorf("another test can take port %d", port)
		}
	})
	if _, held := takenPorts.Load(port); held {
		t.Errorf("port %d is still reserved", port)
	}
}
