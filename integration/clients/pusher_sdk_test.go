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
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
)

// The script drives the SDKs. It prints a line when it needs the browser or a fault, and waits for a reply.
func TestPusherSDKsWorkBehindNginxWhileNodesFail(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(tool.NpmPackages(t, "testdata/pusher"), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, "testdata/pusher", dir, "sdks.mjs", "backend.mjs", "page.html")
	harness.CopyFiles(t, "../../protocol/js", dir, "pusher-recovery.js", "package.json")
	nodes := harness.StartCluster(t, 3, "--pusher-app", "1001:key:secret", "--webhook-allow-private", "--webhook-allow-http")
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.SlowWithin)
	defer cancel()
	script := exec.CommandContext(ctx, tool.Find(t, "node"), "sdks.mjs", proxy.StartGeneratedNginx(t, nodes).Client)
	log := &harness.TailBuffer{}
	script.Dir, script.Stderr = dir, log
	replies, _ := script.StdinPipe()
	requests, _ := script.StdoutPipe()
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(requests); lines.Scan(); fmt.Fprintln(replies) {
		switch action, argument, _ := strings.Cut(lines.Text(), " "); action {
		case "open":
			browser.Start(t).OpenPage(t, argument)
		case "kill":
			nodes[argument[1]-'1'].Kill()
		case "drain":
			nodes[argument[1]-'1'].Stop()
		case "start":
			nodes[argument[1]-'1'].Serve()
		}
	}
	if err := script.Wait(); err != nil {
		t.Error(err)
	}
	t.Log(log)
}
