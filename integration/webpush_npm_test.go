//go:build ci

package integration

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/tool"
)

const browserPushSubject = "mailto:ops@example.com"

// loopbackPushFlags let a node send to a push service on loopback.
var loopbackPushFlags = []string{"--webpush-allow-host", "127.0.0.1", "--webhook-allow-private", "--webhook-allow-http"}

// startLoopbackPushNode runs a node that sends the events of notify.* to push services on loopback.
func startLoopbackPushNode(t *testing.T) *process {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "webpush.key")
	mustRun(t, "keygen", "--webpush", keyFile)
	node := startNode(t, "n1", append([]string{"--webpush-key-file", keyFile, "--webpush-subject", browserPushSubject}, loopbackPushFlags...)...)
	mustRun(t, "consumers", "add", "webpush", "notify.*", "--server", node.url(""))
	return node
}

func TestNpmPackagesDecryptAndVerifyWebPushMessages(t *testing.T) {
	notShort(t)
	t.Parallel()
	nodejs, dir := tool.Find(t, "node"), t.TempDir()
	copyFiles(t, "testdata/webpush", dir, "decrypt.mjs")
	if err := os.Symlink(filepath.Join(tool.NpmPackages(t, "testdata/webpush"), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	must(t, dir, nodejs, "decrypt.mjs", startLoopbackPushNode(t).url(""), browserPushSubject)
}
