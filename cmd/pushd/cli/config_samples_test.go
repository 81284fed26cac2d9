package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestASampleSecretIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for secret, want := range map[string]int{
		"replace-this-with-a-long-random-secret-value":                 exitUsage,
		"change-me-in-production-please-0000":                          exitUsage,
		"your-super-secret-jwt-token-with-at-least-32-characters-long": exitUsage,
		"correct-horse-battery-staple-and-more":                        exitOK,
	} {
		file := filepath.Join(t.TempDir(), "auth.key")
		if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, flag := range []string{"--auth-hs256-key-file=" + file, "--pusher-app=1:key:" + secret} {
			code, _, talk := pushd("", "config", "check", flag)
			if code != want || strings.Contains(talk, "published sample") != (want != exitOK) || strings.Contains(talk, secret) {
				t.Errorf("%s with %s: got the status %d and %q, want %d", flag, secret, code, talk, want)
			}
			if want != exitOK {
				wantAgentToRefuse(t, flag, "published sample")
			}
		}
	}
}
