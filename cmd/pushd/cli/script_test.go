package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/pushd/pushd/cmd/pushd/internal/testports"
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

var testPorts = testports.ForCLI()

// freeOffset returns a --port-offset with which the ports of three nodes are free.
func freeOffset() (int, error) {
	first, err := testPorts.Take()
	return first - 7340, err
}
