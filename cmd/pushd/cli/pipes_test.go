package cli

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
	"github.com/pushd/pushd/cmd/pushd/node"
)

func TestATokenFileMayBeAPipe(t *testing.T) {
	t.Chdir(t.TempDir())
	key := mustPushd(t, "", "token", "--api-key", "--auth-keys-file", "keys", "--sub", "app", "--cap", "a=pub")
	url := startNode(t, func(c *node.Config) { c.AuthKeysFile = "keys" })
	if code, _, talk := pushd("", "publish", "a", "one", "--server", url, "--token-file", testfile.Pipe(t, key)); code != exitOK {
		t.Errorf("got exit code %d and %q, want 0", code, talk)
	}
}

func TestACheckJudgesTheSecretsInAPipe(t *testing.T) {
	for secret, want := range map[string]string{mustPushd(t, "", "keygen"): "is fine", "change-me-in-production-please-0000\n": "published sample"} {
		_, out, talk := pushd("", "config", "check", "--auth-hs256-key-file", testfile.Pipe(t, secret))
		if !strings.Contains(out+talk, want) {
			t.Errorf("%q: got %q and %q, want %q", secret, out, talk, want)
		}
	}
}

func TestCommandsThatEditAKeyFileRefuseAPipe(t *testing.T) {
	keys := mustPushd(t, "", "keygen")
	for _, line := range []string{"keygen", "keyring add", "token --api-key --sub app --cap a=pub --auth-keys-file"} {
		code, _, talk := pushd("", append(strings.Fields(line), testfile.Pipe(t, keys))...)
		if code != exitUsage || !strings.Contains(talk, "is a pipe") {
			t.Errorf("%s: got exit code %d and %q, want 2 and that it is a pipe", line, code, talk)
		}
	}
}

func TestCommandsThatEditAKeyFileKeepANamedPipeAndFollowALink(t *testing.T) {
	t.Chdir(t.TempDir())
	mustPushd(t, "", "keygen", "key")
	if syscall.Mkfifo("fifo", 0o600) != nil || os.Symlink("key", "link") != nil {
		t.Fatal("cannot create the files")
	}
	for name, want := range map[string]int{"fifo": exitUsage, "link": exitOK} {
		code, _, talk := pushd("", "keyring", "add", name)
		if info, err := os.Lstat(name); code != want || err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSymlink) == 0 {
			t.Errorf("%s: got exit code %d and %q, want %d and the same kind of file", name, code, talk, want)
		}
	}
}
