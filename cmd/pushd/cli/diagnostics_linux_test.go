package cli

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestAFailedNodeExitsWhileItsTerminalIsStopped(t *testing.T) {
	t.Parallel()
	_, tty := openTerminal(t)
	if err := unix.IoctlSetInt(int(tty.Fd()), unix.TCXONC, unix.TCOOFF); err != nil { // as by Ctrl-S
		t.Skip("cannot stop a terminal:", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	agent := exec.CommandContext(ctx, "pushctl", "agent", "--partitions", "1000")
	agent.Stdout, agent.Stderr = tty, tty
	err := agent.Run()
	if code := agent.ProcessState.ExitCode(); code != exitUsage {
		t.Errorf("got exit code %d and %v, want %d", code, err, exitUsage)
	}
}
