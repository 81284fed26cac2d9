package cli

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"testing"
)

// As a container's first process, pushctl inherits a command's children. They stay in the group until it reaps them.
func TestInheritedChildrenOfATerminatedCommandAreReaped(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := exec.CommandContext(ctx, "sleep", "60")
	finish := inOwnGroup(cmd)
	err := cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	inherited := exec.Command("sleep", "60")
	inherited.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: cmd.Process.Pid}
	err = inherited.Start()
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	_ = cmd.Wait() // it was terminated
	finish()
	err = syscall.Kill(-cmd.Process.Pid, 0)
	if !errors.Is(err, syscall.ESRCH) {
		t.Errorf("signal the group: got %v, want no process in it", err)
	}
}
