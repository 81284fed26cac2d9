package peers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
)

// pushdBinary is the pushd that is measured: PUSHD_BINARY, or built from this checkout.
var pushdBinary string

// TestMain is also the main function of each peer that is a library: this
// binary, started again.
func TestMain(m *testing.M) {
	if name := os.Getenv(childVariable); name != "" {
		os.Exit(serveChild(name))
	}
	if config := os.Getenv(jetStreamVariable); config != "" {
		os.Exit(serveJetStream(config))
	}
	if config := os.Getenv(usersVariable); config != "" {
		os.Exit(serveUsers(config))
	}
	if config := os.Getenv(stormVariable); config != "" {
		os.Exit(serveStorm(config))
	}
	if cpu := os.Getenv(awakeVariable); cpu != "" {
		os.Exit(spin(cpu))
	}
	if baselineBinary != "" {
		if err := denyIOUring(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	if err := ports.Open(ports.SharedDir(os.TempDir())); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if pushdBinary = os.Getenv("PUSHD_BINARY"); pushdBinary != "" {
		os.Exit(runAwake(m))
	}
	os.Exit(buildAndRun(m))
}

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "pushd-peers-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	pushdBinary = filepath.Join(dir, "pushd")
	command := exec.Command("go", "build", "-o", pushdBinary, "./cmd/pushd")
	command.Dir = filepath.Join("..", "..") // there, since the module with pushd's dependencies is that one
	if out, err := command.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building pushd: %v\n%s", err, out)
		return 1
	}
	return runAwake(m)
}

func runAwake(m *testing.M) int {
	stop, err := keepAwake()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer stop()
	return m.Run()
}
