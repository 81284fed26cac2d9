package cli

import (
	"bufio"
	"context"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

// startDevCommand runs dev on free ports until the test ends, and returns what it printed.
func startDevCommand(t *testing.T, flags string) (out string) {
	ctx, cancel := context.WithCancel(t.Context())
	printed, writer := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		args := "pushctl dev --log-level error --client-addr 127.0.0.1:0 --peer-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0 " + flags
		ended <- newApp(nil, writer, writer).RunContext(ctx, strings.Fields(args))
		_ = writer.Close()
	}()
	t.Cleanup(func() {
		cancel()
		_ = printed.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	for lines := bufio.NewScanner(printed); lines.Scan(); {
		if out += lines.Text() + "\n"; strings.HasPrefix(lines.Text(), "ready in") {
			return out
		}
	}
	t.Fatalf("dev ended after %s", out)
	return ""
}

func TestDevPrintsASecretAndTokensThatWork(t *testing.T) {
	t.Setenv("PUSHD_AUTH_AUDIENCE", "production")
	out := startDevCommand(t, "--auth -n 3 --auth-issuer app --max-event-bytes 1kB")
	find := func(label string) string {
		match := regexp.MustCompile(`\n  ` + label + ` +(?:export PUSHD_TOKEN=)?(\S+)`).FindStringSubmatch(out)
		if match == nil {
			t.Fatalf("got %s, want a line %s", out, label)
		}
		return match[1]
	}
	if !strings.Contains(out, "dev ignores PUSHD_AUTH_AUDIENCE") {
		t.Errorf("got %s, want a warning about the variable", out)
	}
	server, keyFile := strings.TrimSuffix(find("console"), "/console/"), t.TempDir()+"/key"
	testfile.Save(t, keyFile, find("secret"))
	own := mustPushd(t, "", "token", "--key-file", keyFile, "--iss", "app", "--cap", "hello=pub")
	for _, c := range []struct {
		token, command string
		want           int
	}{
		{"", "publish hello hi", exitDenied},
		{own, "publish hello hi", exitOK},
		{find("ann"), "publish hello hi", exitOK},
		{find("ann"), "publish hello " + strings.Repeat("x", 1001), exitFailed},
		{find("bob"), "topics rm hello --force", exitDenied},
		{find("admin"), "topics rm hello --force", exitOK},
	} {
		t.Setenv("PUSHD_TOKEN", c.token)
		if _, talk, code := runWithInput("", c.command+" --server "+server); code != c.want {
			t.Errorf("%.30s: got %d, %s, want %d", c.command, code, talk, c.want)
		}
	}
}

func TestDevSaysThatKeysTurnAuthenticationOn(t *testing.T) {
	keyFile := t.TempDir() + "/key"
	testfile.Save(t, keyFile, "a-string-secret-at-least-256-bits-long") // only dev accepts a sample
	if out := startDevCommand(t, "--auth-hs256-key-file "+keyFile); !strings.Contains(out, "Authentication is on") {
		t.Errorf("got %s, want a line about authentication", out)
	}
}

func TestDevRefusesWhatWouldMakeItPermanentOrOpen(t *testing.T) {
	for flags, want := range map[string]string{
		"--auth-role-no-split": "was removed", "--data-dir d": "pushctl agent", "--join 127.0.0.1:1": "pushctl agent", "--auth --insecure-no-auth": "cannot be combined", "--auth --auth-hs256-key-file absent": "absent",
	} {
		if _, talk, code := runWithInput("", "dev "+flags); code != exitUsage || !strings.Contains(talk, want) {
			t.Errorf("%s: got %d, %s, want 2 and %q", flags, code, talk, want)
		}
	}
}

func TestDevWithPort0PicksFreePortsForEveryNode(t *testing.T) {
	first, second := startDevCommand(t, "-n 3"), startDevCommand(t, "-n 3")
	if out := first + second; strings.Contains(out, ":7350/") || strings.Contains(out, ":7360/") {
		t.Errorf("got %s, want no default port", out)
	}
}
