package e2e

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// fileSettings returns valid contents for each file that a node reads, by flag, and an API key that they accept.
func fileSettings(t *testing.T) (files map[string]string, apiKey string) {
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys")
	apiKey = harness.MustRun(t, "token", "--api-key", "--auth-keys-file", keys, "--sub", "app", "--cap", "**=pub", "--cap", "$**=admin")
	harness.MustRunIn(t, dir, harness.Binary, "tls", "ca")
	pair := strings.Fields(harness.MustRunIn(t, dir, harness.Binary, "tls", "cert", "127.0.0.1"))
	public, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{
		"--config":               "drain_timeout: 21s\nwebpush_subject: mailto:ops@example.com\n",
		"--cluster-key-file":     harness.Printed(t, "keygen"),
		"--tls-cert-file":        harness.FileText(t, filepath.Join(dir, pair[0])),
		"--tls-key-file":         harness.FileText(t, filepath.Join(dir, pair[1])),
		"--auth-hs256-key-file":  harness.Printed(t, "keygen"),
		"--auth-public-key-file": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		"--auth-keys-file":       harness.FileText(t, keys),
		"--pusher-apps-file":     "- {id: 1001, key: k9Tq2xLm, secret: Zr7Lw0qXv3Nc8Hd1}\n",
		"--sources-file":         "- {name: github, scheme: github, topic: github.events, secrets: [Jq4Vt8Wm2Xc6Lb0Z]}\n",
		"--webhook-ca-file":      harness.FileText(t, filepath.Join(dir, "ca.crt")),
		"--webpush-key-file":     harness.Printed(t, "keygen", "--webpush"),
	}, apiKey
}

// substitutedPipe passes text to a command as a shell's <(…) does, and returns the path.
func substitutedPipe(t *testing.T, cmd *exec.Cmd, text string) string {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	_, err = w.WriteString(text)
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	cmd.ExtraFiles = append(cmd.ExtraFiles, r)
	return fmt.Sprint("/dev/fd/", 2+len(cmd.ExtraFiles))
}

// namedPipe returns the path of a named pipe to which text is written once.
func namedPipe(t *testing.T, _ *exec.Cmd, text string) string {
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	go func() { _ = os.WriteFile(path, []byte(text), 0o600) }() // a failure keeps the node from starting
	return path
}

func TestEveryFileSettingWorksWithAPipe(t *testing.T) {
	t.Parallel()
	files, apiKey := fileSettings(t)
	flags := regexp.MustCompile(`(--\S+) FILE`).FindAllStringSubmatch(harness.Printed(t, "agent", "--help"), -1)
	if len(flags) != len(files) {
		t.Fatalf("got the file settings %q, want the %d of this test", flags, len(files))
	}
	for kind, pipe := range map[string]func(*testing.T, *exec.Cmd, string) string{"substituted": substitutedPipe, "named": namedPipe} {
		t.Run(kind, func(t *testing.T) {
			p := harness.NewNode(t, "n1")
			p.Trust, p.Token = &tls.Config{}, apiKey
			p.Run = func(cmd *exec.Cmd) error {
				for _, flag := range flags {
					path := pipe(t, cmd, files[flag[1]])
					cmd.Args = append(cmd.Args, flag[1], path)
				}
				return cmd.Start()
			}
			p.Serve()
			p.Store("a", "before the reload")
			p.Send(syscall.SIGHUP)
			p.WaitSaid(`"settings reloaded","need_restart":null`)
			p.Store("a", "after the reload")
			for path, want := range map[string]string{"/debug/config": "21s", "/v1/sources": "github.events"} {
				harness.WantResponse(p, "GET", path, 200, want)
			}
			wantCleanStop(t, p)
			if log := p.Stderr.String(); strings.Contains(log, "the old") {
				t.Errorf("got %s, want no file to be found invalid", log)
			}
		})
	}
}
