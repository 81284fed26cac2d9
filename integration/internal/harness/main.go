package harness

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
)

// parallelTests does not depend on the number of cores: clusters wait more than they compute, and all share one disk.
// It applies to each suite, and go test runs several suites at once.
const parallelTests = 2

// AtExit ends the browser that all tests share. It is nil unless a test has started one.
var AtExit func()

// Main runs a suite, and exits.
func Main(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if config := os.Getenv(configVariable); config != "" {
		return serveNode(config)
	}
	if err := os.Setenv("PUSHD_FOUND_AFTER", "0s"); err != nil { // no test's cluster was there before
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() {
		if AtExit != nil {
			AtExit()
		}
	}()
	_ = flag.Set("test.parallel", fmt.Sprint(parallelTests)) // the command line overrides it
	flag.Parse()
	if LongChaos() || flag.Lookup("test.bench").Value.String() != "" {
		ReadyWithin, HTTPClient.Timeout = SlowWithin, SlowWithin
	} else {
		debug.SetGCPercent(400) // the clients of a short run keep little, and allocate quickly
	}
	dir, err := os.MkdirTemp("", "pushd-integration-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	shared := ports.SharedDir(dir)
	if err := errors.Join(ports.Open(shared), provideBinary(shared, dir)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// smokeTests holds the names of the tests that have called Smoke.
var smokeTests sync.Map

// Smoke includes a test and its subtests in make test, although they start real processes.
func Smoke(t *testing.T) { smokeTests.Store(t.Name(), true) }

// NotShort skips a test under -short, unless it is a smoke test.
func NotShort(t testing.TB) {
	t.Helper()
	name, _, _ := strings.Cut(t.Name(), "/")
	if _, isSmoke := smokeTests.Load(name); testing.Short() && !isSmoke {
		t.Skip("starts real processes, and -short runs only the smoke tests")
	}
}

// Chaos reports whether this is a run of make chaos, of either size.
func Chaos() bool { return os.Getenv("PUSHD_CHAOS") != "" }

// LongChaos reports whether the fault tests run at full size.
func LongChaos() bool { return os.Getenv("PUSHD_CHAOS") == "long" }
