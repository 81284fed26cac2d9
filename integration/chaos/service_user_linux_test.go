//go:build ci

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

const serviceUser = 65534

func mustRun(t *testing.T, program string, args ...string) {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
}

// serviceNodes returns three nodes whose program and data directories the service user can reach.
func serviceNodes(t *testing.T) []*harness.Process {
	if os.Geteuid() != 0 {
		tool.Missing(t, "only root can run a node as another user")
	}
	home, err := os.MkdirTemp("", "pushd-service-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	mustRun(t, "cp", harness.Binary, home)
	mustRun(t, "chown", "-R", fmt.Sprint(serviceUser), home)
	nodes := harness.NewNodes(t, 3)
	for _, p := range nodes {
		p.Program, p.Dir, p.Run = filepath.Join(home, filepath.Base(harness.Binary)), filepath.Join(home, p.Name), asServiceUser
	}
	return nodes
}

func asServiceUser(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: serviceUser, Gid: serviceUser}}
	return cmd.Start()
}

func TestNodesThatRanAsRootKeepTheirEvents(t *testing.T) {
	t.Parallel()
	nodes := serviceNodes(t)
	harness.ServeCluster(nodes)
	for i := range 40 {
		nodes[i%3].Store("orders", fmt.Sprint(i))
	}
	want := historyOf(nodes[0])
	killAll(nodes)
	for _, p := range nodes {
		p.Run = nil
	}
	harness.ServeAll(nodes)
	killAll(nodes)
	for _, p := range nodes {
		p.Run = asServiceUser
		p.Start()
		remedy := fmt.Sprintf("chown -R %d:%d %s", serviceUser, serviceUser, p.Dir)
		p.WantExit("permission denied", remedy)
		mustRun(t, "sh", "-c", remedy)
	}
	harness.ServeAll(nodes)
	for _, p := range nodes {
		waitHistory(p, want)
	}
}

func killAll(nodes []*harness.Process) {
	for _, p := range nodes {
		p.Kill()
	}
}
