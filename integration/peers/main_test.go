package peers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/disks"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// children are the servers that this binary can be, by their names in proc.ChildVariable.
var children = map[string]proc.Child{"centrifuge": peer.ServeCentrifuge, "nats": peer.ServeNATS, "endpoints": serveEndpoints, "bare": peer.ServeBare, "disk": disks.ServeSlow}

// TestMain is also the main function of each peer that is a library: this
// binary, started again.
func TestMain(m *testing.M) {
	if name := os.Getenv(proc.ChildVariable); name != "" {
		os.Exit(proc.ServeChild(children[name]))
	}
	if config := os.Getenv(peer.JetStreamVariable); config != "" {
		os.Exit(peer.ServeJetStream(config))
	}
	if config := os.Getenv(usersVariable); config != "" {
		os.Exit(serveUsers(config))
	}
	if config := os.Getenv(stormVariable); config != "" {
		os.Exit(serveStorm(config))
	}
	if cpu := os.Getenv(proc.AwakeVariable); cpu != "" {
		os.Exit(proc.Spin(cpu))
	}
	if rig.BaselineBinary != "" {
		if err := proc.DenyIOUring(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	if err := ports.Open(ports.SharedDir(os.TempDir())); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if rig.PushdBinary = os.Getenv("PUSHD_BINARY"); rig.PushdBinary != "" {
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
	rig.PushdBinary = filepath.Join(dir, "pushd")
	command := exec.Command("go", "build", "-o", rig.PushdBinary, "./cmd/pushd")
	command.Dir = filepath.Join("..", "..") // there, since the module with pushd's dependencies is that one
	if out, err := command.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building pushd: %v\n%s", err, out)
		return 1
	}
	return runAwake(m)
}

func runAwake(m *testing.M) int {
	stop, err := proc.KeepAwake()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer stop()
	return m.Run()
}
