package harness

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/pushd/pushd/cmd/pushd/cli"
)

// Binary is the pushd that all tests of a run start, built from this checkout
// unless binaryVariable names one.
var Binary string

const binaryVariable = "PUSHD_BINARY"

// provideBinary sets Binary. The first suite builds pushd in the directory shared, where the others find it up to date.
// Each runs a copy in its own directory, because a run in another checkout may replace that build.
func provideBinary(shared, own string) error {
	// go test reuses results while the test binary is the same, so that must contain all of pushd. An import is not
	// enough, since the linker drops unreachable code.
	_, _ = fmt.Fprintf(io.Discard, "%p", cli.Main)
	if Binary = os.Getenv(binaryVariable); Binary != "" {
		return nil
	}
	lock, err := os.Create(filepath.Join(shared, "build.lock"))
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	built := filepath.Join(shared, "pushd")
	if out, err := exec.Command("go", "build", "-o", built, "../../cmd/pushd").CombinedOutput(); err != nil {
		return fmt.Errorf("building pushd: %w\n%s", err, out)
	}
	program, err := os.ReadFile(built)
	if err != nil {
		return err
	}
	Binary = filepath.Join(own, "pushd")
	if err := os.WriteFile(Binary, program, 0o755); err != nil {
		return err
	}
	return os.Setenv(binaryVariable, Binary) // for tests that run themselves again
}
