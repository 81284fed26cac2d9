//go:build ci

package clients

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

const browserPushSubject = "mailto:ops@example.com"

// loopbackPushFlags let a node send to a push service on loopback.
var loopbackPushFlags = []string{"--webpush-allow-host", "127.0.0.1", "--webhook-allow-private", "--webhook-allow-http"}

// startLoopbackPushNode runs a node that sends the events of notify.* to push services on loopback.
func startLoopbackPushNode(t *testing.T) *harness.Process {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "webpush.key")
	harness.MustRun(t, "keygen", "--webpush", keyFile)
	node := harness.StartNode(t, "n1", append([]string{"--webpush-key-file", keyFile, "--webpush-subject", browserPushSubject}, loopbackPushFlags...)...)
	harness.MustRun(t, "consumers", "add", "webpush", "notify.*", "--server", node.URL(""))
	return node
}

func TestNpmPackagesDecryptAndVerifyWebPushMessages(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	nodejs, dir := tool.Find(t, "node"), t.TempDir()
	harness.CopyFiles(t, "testdata/webpush", dir, "decrypt.mjs")
	if err := os.Symlink(filepath.Join(tool.NpmPackages(t, "testdata/webpush"), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	harness.MustRunIn(t, dir, nodejs, "decrypt.mjs", startLoopbackPushNode(t).URL(""), browserPushSubject)
}
