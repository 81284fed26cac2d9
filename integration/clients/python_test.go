//go:build ci

package clients

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
)

// pythonCommand runs a program in PythonDir. It prefers the environment of `make deps`, which has the oldest
// Python that the client supports.
func pythonCommand(t testing.TB, name string, args ...string) *exec.Cmd {
	t.Helper()
	harness.NotShort(t)
	return pythonProgram(t, tool.Find(t, filepath.Join(tool.PythonBin(), name), name), args...)
}

func pythonProgram(t testing.TB, program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), harness.SlowWithin)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = harness.PythonDir
	cmd.Env = append(os.Environ(), "PYTHONPATH=.:tests", "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

func wantSuccess(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func serverVariable(nodes ...*harness.Process) string {
	var urls []string
	for _, p := range nodes {
		urls = append(urls, p.URL(""))
	}
	return "PUSHD_SERVER=" + strings.Join(urls, ",")
}

func TestPythonPassesRuffAndStrictMypy(t *testing.T) {
	t.Parallel()
	wantSuccess(t, pythonCommand(t, "ruff", "check", "--no-cache"))
	wantSuccess(t, pythonCommand(t, "ruff", "format", "--no-cache", "--diff"))
	wantSuccess(t, pythonCommand(t, "mypy", "--strict", "--cache-dir", os.DevNull))
}

// The unit tests include the shared wire vectors.
func TestPythonPassesItsUnitTests(t *testing.T) {
	t.Parallel()
	if out := wantSuccess(t, pythonCommand(t, "python3", "-m", "unittest", "discover", "-s", "tests")); strings.Contains(out, "Ran 0 tests") {
		t.Errorf("got no tests:\n%s", out)
	}
}

// onBothClients runs a test of a script that uses pushd.Client, and again with an AsyncClient behind that interface.
func onBothClients(t *testing.T, script string, test func(*testing.T, func() *exec.Cmd)) {
	t.Run("Client", func(t *testing.T) {
		t.Parallel()
		test(t, func() *exec.Cmd { return pythonCommand(t, "python3", script) })
	})
	t.Run("AsyncClient", func(t *testing.T) {
		t.Parallel()
		test(t, func() *exec.Cmd { return oldestPython.command(t, "tests/facade.py", script) })
	})
}

func TestPythonUsesTheFeaturesOfANode(t *testing.T) {
	t.Parallel()
	onBothClients(t, "tests/live/features.py", useFeatures)
}

func useFeatures(t *testing.T, command func() *exec.Cmd) {
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	node := harness.StartNode(t, "n1", append([]string{"--auth-hs256-key-file", key}, harness.OpenFlags...)...)
	node.Token = harness.MustRun(t, "token", "--auth-hs256-key-file", key, "--sub", "admin", "--cap", "$consumers=admin")
	node.Wait("consumers", func() error { return node.Check("/v1/consumers") })
	cmd := command()
	cmd.Env = append(cmd.Env, serverVariable(node), "KEY_FILE="+key)
	wantSuccess(t, cmd)
}

func TestPythonLosesNothingWhenANodeCrashes(t *testing.T) {
	t.Parallel()
	onBothClients(t, "tests/live/crash.py", crashANode)
}

// The killed node is the one that the client uses, and leads the topic of a running handler.
func crashANode(t *testing.T, command func() *exec.Cmd) {
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("crash.0", "finds the leader") // offset 1
	victim := harness.LeaderOf(t, nodes, "crash.0")
	survivor := harness.Another(nodes, victim)
	survivor.Wait("a consumer", func() error { return survivor.Check("/v1/consumers") })
	survivor.Put("/v1/consumers/crash", `{"topics":["crash.*"],"lease":"15s"}`)

	cmd := command()
	cmd.Env = append(cmd.Env, serverVariable(victim, survivor, harness.Another(nodes, survivor)))
	stderr := &harness.TailBuffer{}
	cmd.Stderr = stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(stdout)
	if _, err := lines.ReadString('\n'); err == nil {
		victim.Kill()
		_ = stdin.Close()
	}
	summary, _ := io.ReadAll(lines)
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, stderr)
	}
	t.Logf("%s", summary)
	survivor.Wait("every event to be acknowledged", func() error {
		var c protocol.Consumer
		if err := survivor.GetJSON("/v1/consumers/crash", &c); err != nil || c.Lag.Events+c.DeadLetters != 0 {
			return fmt.Errorf("got %+v (%v)", c, err)
		}
		return nil
	})
}
