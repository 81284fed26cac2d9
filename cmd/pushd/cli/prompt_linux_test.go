package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal returns both ends of a pseudo-terminal.
func openTerminal(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudo-terminal:", err)
	}
	t.Cleanup(func() { _ = keyboard.Close() })
	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return keyboard, tty
}

// runWithReply runs a command on a pseudo-terminal at which the user has typed a line, and returns its exit code.
func runWithReply(t *testing.T, line string, args ...string) int {
	t.Helper()
	keyboard, tty := openTerminal(t)
	if _, err := fmt.Fprintln(keyboard, line); err != nil {
		t.Fatal(err)
	}
	return run(append([]string{"pushd"}, args...), tty, tty, tty)
}

func TestWorkIsDiscardedOrRepeatedOnlyAfterConfirmation(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	backup, _ := releasedBackup(t)
	hook := addPausedWebhook(t, "jobs")
	mustPushd(t, "", "consumers", "add", "mailer", "jobs", "t1")
	mustPushd(t, "1\n2\n3\n", "publish", "--lines", "jobs")
	for _, command := range []string{
		"policies set jobs --max-events 1",
		"policies set jobs --max-age 1us --when-full reject",
		"consumers update mailer --topic other",
		"consumers update mailer --type other",
		"webhooks update " + hook + " --topic other",
		"consumers rm mailer",
		"webhooks rm " + hook,
		"topics rm jobs",
		"snapshot restore " + backup,
	} {
		if code := runWithReply(t, "n", strings.Fields(command)...); code != exitFailed {
			t.Errorf("%s, declined: got exit code %d, want %d", command, code, exitFailed)
		}
		wantRun(t, command, exitUsage, "without a terminal, this needs --force")
	}
	for _, out := range []string{mustPushd(t, "", "consumers", "-o", "ndjson"), mustPushd(t, "", "webhooks", "-o", "ndjson")} {
		if !strings.Contains(out, `"events":3,`) {
			t.Errorf("got %s, want the lag of 3 unchanged", out)
		}
	}
	for command, reply := range map[string]string{"consumers update mailer --topic other": "y", "webhooks rm --force " + hook: "n"} {
		if code := runWithReply(t, reply, strings.Fields(command)...); code != exitOK {
			t.Errorf("%s, with the reply %s: got exit code %d, want 0", command, reply, code)
		}
	}
}

func TestATerminalIsAskedBeforeAPatternIsRemoved(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "publish", "t.a", "x")
	for _, c := range []struct {
		reply          string
		removal, topic int // exit codes
	}{{"n", exitFailed, exitOK}, {"", exitFailed, exitOK}, {"y", exitOK, exitNotFound}} {
		if code := runWithReply(t, c.reply, "topics", "rm", "t.*"); code != c.removal {
			t.Errorf("%q: got exit code %d, want %d", c.reply, code, c.removal)
		}
		wantRun(t, "topics info t.a", c.topic)
	}
}
