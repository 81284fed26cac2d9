package cli

import (
	"os/exec"
	"syscall"
	"time"
)

const groupPollInterval = 20 * time.Millisecond

// inOwnGroup gives a command its own process group, which does not get the terminal's Ctrl-C. If the command's context
// ends while it runs, the group gets SIGTERM. Call finish after the command: it then waits for the rest of the group,
// and kills what outlives killDelay.
func inOwnGroup(cmd *exec.Cmd) (finish func()) {
	var terminated time.Time // cmd.Wait waits for cmd.Cancel
	signalGroup := func(s syscall.Signal) error { return syscall.Kill(-cmd.Process.Pid, s) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = killDelay // kills only the command itself
	cmd.Cancel = func() error {
		terminated = time.Now()
		return signalGroup(syscall.SIGTERM)
	}
	return func() {
		// Only a parent can wait for a process, so signal 0 asks whether the group still has any.
		for !terminated.IsZero() && signalGroup(0) == nil {
			if time.Since(terminated) >= killDelay {
				_ = signalGroup(syscall.SIGKILL) // the last process may have exited meanwhile
				return
			}
			time.Sleep(groupPollInterval)
			_, _ = syscall.Wait4(-cmd.Process.Pid, nil, syscall.WNOHANG, nil) // as PID 1, it inherits the command's children
		}
	}
}
