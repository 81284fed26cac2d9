package cli

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestMain lets scripts run this test binary as pushd.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"pushd": Main, "pushctl": Main})
}

func TestScripts(t *testing.T) {
	// Under nohup, commands inherit an ignored SIGHUP, but not a handled one. signal.Ignored cannot tell whether this
	// is needed, because it stays false once another test has handled the signal.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangups) })
	url := startNode(t)
	t.Run("all", func(t *testing.T) { // the node ends after the scripts, which run side by side
		testscript.Run(t, testscript.Params{
			Dir:   "testdata/script",
			Setup: func(e *testscript.Env) error { return setup(e, url) },
			Cmds:  map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "mkpair": mkpair, "overunix": overunix},
		})
	})
}

// setup gives a script a running node and free ports for its own.
func setup(e *testscript.Env, url string) error {
	e.Setenv("NODE", url)
	e.Setenv("PUSHD_FOUND_AFTER", "0s")
	e.Setenv("PUSHD_SERVER", url)
	e.Setenv("SYSTEM", "$sys")
	offset, err := freeOffset()
	for i, name := range []string{"CLIENT", "PEER", "GOSSIP"} {
		e.Setenv(name, fmt.Sprint("127.0.0.1:", 7340+offset+20+i))
	}
	e.Setenv("DEVOFFSET", strconv.Itoa(offset))
	e.Setenv("DEVPORT", strconv.Itoa(7340+offset))
	return err
}

// exits CODE COMMAND… runs a command that must end with that code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND…")
	}
	got := 0
	err := ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if fmt.Sprint(got) != args[0] {
		ts.Fatalf("got exit code %d, want %s", got, args[0])
	}
}

// These offsets select the ports 20,000 to 29,999. The tests of integration, which run meanwhile, use lower ones.
const firstOffset, lastOffset = 20_000 - 7340, 29_950 - 7340

var offsetsIssued atomic.Int32

// nextOffset never repeats, because a parallel script may not have bound its ports yet.
func nextOffset() int { return firstOffset + os.Getpid()%500 + 37*int(offsetsIssued.Add(1)) }

// freeOffset is a --port-offset with which the ports of three nodes are free.
// They lie below those that the system gives to outgoing connections.
func freeOffset() (int, error) {
search:
	for offset := nextOffset(); offset < lastOffset; offset = nextOffset() {
		for _, port := range []int{0, 1, 2, 10, 11, 12, 20, 21, 22} {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 7340+offset+port))
			if err != nil {
				continue search
			}
			_ = l.Close()
		}
		return offset, nil
	}
	return 0, errors.New("no ports are free")
}
