package cli

import (
	"strings"
	"testing"
)

func TestALiteralThatLooksLikeAPatternGetsOneWarning(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "publish", "t.acme.a", "x")
	mustPushd(t, "", "consumers", "add", "mailer", "t.**")
	for line, want := range map[string]int{
		"topics --prefix t.acme.**":                exitOK,
		"topics ls --prefix t.acme.**":             exitOK,
		"topics ls --after t.*":                    exitOK,
		"token revoke --sub acme/*":                exitOK,
		"token revoke --jti *":                     exitOK,
		"users --sub acme/*":                       exitOK,
		"connections ls --sub acme/*":              exitOK,
		"rejections --sub acme/*":                  exitOK,
		"rejections --source stripe*":              exitOK,
		"webhooks --owner acme/*":                  exitOK,
		"history t.acme.a -H tenant:acme*":         exitOK,
		"devices rm t.acme.* --all":                exitUsage,
		"topics info t.*":                          exitUsage,
		"publish t.* x":                            exitUsage,
		"end t.*":                                  exitUsage,
		"scheduled rm t.acme.a order-*":            exitNotFound,
		"webhooks rm wh_*":                         exitNotFound,
		"webhooks resend x --topic t.* --offset 0": exitUsage,
	} {
		out, talk, code := runWithInput("", line)
		if code != want || strings.Count(talk, "is taken literally") != 1 || strings.Contains(out, "literally") {
			t.Errorf("%s: got exit code %d, %q and %q, want %d and one warning on standard error", line, code, out, talk, want)
		}
	}
	for _, line := range []string{
		"topics --prefix t.acme.", "users --sub acme/u1", "publish t.acme.a 2*3 -H accept:*/*", "history t.acme.a --type order.*",
		"subscribe t.** --after earliest --count 1", "scheduled t.**", "scheduled ls t.**", "policies set t.** --max-age 48h",
		"consumers add other t.* u.* --type *", "consumers update mailer --topic t.**", "connections --topic t.*",
		"rejections --topic t.*", "webhooks --topic t.*", "topics rm t.** --dry-run",
	} {
		if _, talk, code := runWithInput("", line); code != exitOK || strings.Contains(talk, "literally") {
			t.Errorf("%s: got exit code %d and %q, want 0 and no warning", line, code, talk)
		}
	}
}
