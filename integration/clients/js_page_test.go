//go:build ci

package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
)

// TestAPageNeverGoesSilent runs the scenarios of testdata/express/page.js in Chromium, with a distant node.
func TestAPageNeverGoesSilent(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	const secret = "4f1c9a7be02d58c3a6f7d1e94b0c2a85"
	nodejs, dir := tool.Find(t, "node"), t.TempDir()
	keyFile := filepath.Join(t.TempDir(), "auth.key")
	harness.WriteFile(t, keyFile, secret)
	node := harness.StartNode(t, "n1", "--auth-hs256-key-file", keyFile, "--auth-public", "scores.**=sub,hist")

	harness.CopyFiles(t, "testdata/express", dir, "site.mjs", "page.js")
	npm.InstallPackages(t, dir)
	packages := tool.NpmPackages(t, "testdata/express")
	for _, name := range []string{"express", "compression"} {
		if err := os.Symlink(filepath.Join(packages, "node_modules", name), filepath.Join(dir, "node_modules", name)); err != nil {
			t.Fatal(err)
		}
	}
	site := exec.CommandContext(t.Context(), nodejs, "site.mjs", node.URL(""), secret)
	site.Dir = dir
	address, b, distant := firstLine(t, site), browser.Start(t), "http://"+proxy.Delay(t, node.Client)
	for _, scenario := range []string{"order", "hang", "login", "compression"} {
		t.Run(scenario, func(t *testing.T) {
			tab := b.OpenPage(t, address)
			wantPageShows(t, tab, "ready")
			if got := evaluated(t, tab, fmt.Sprintf(`scenarios.%s(%q).then(() => "ok", String)`, scenario, distant)); got != "ok" {
				t.Errorf("got %s, want ok", got)
			}
		})
	}
}

// firstLine starts a command whose context ends with the test, and returns the first line that it prints.
func firstLine(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	stderr := &harness.TailBuffer{}
	cmd.Stderr = stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyWithin)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })()
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatalf("%s has printed no line: %v\n%s", cmd, err, stderr)
	}
	return strings.TrimSpace(line)
}
