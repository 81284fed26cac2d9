package proc

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// Process is one node of a measured system.
type Process struct {
	Cmd    *exec.Cmd
	Stdin  io.WriteCloser
	Stdout io.Reader
}

// Start runs a node until the benchmark ends. It also ends if this
// process dies: a pushd by the signal, a JetStream by its standard input.
func Start(b *testing.B, env []string, name string, args ...string) *Process {
	b.Helper()
	return Loopback.Start(b, env, name, args...)
}

// StartPinned is Start on the servers' CPU.
func StartPinned(b *testing.B, env []string, name string, args ...string) *Process {
	b.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(append(os.Environ(), "GOMAXPROCS=1", "PUSHD_FOUND_AFTER=0s"), env...)
	return run(b, cmd, func() error { return onServerCPU(cmd.Start) })
}

func run(b *testing.B, cmd *exec.Cmd, start func() error) *Process {
	b.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := start(); err != nil {
		b.Fatal(err)
	}
	p := &Process{Cmd: cmd, Stdin: stdin, Stdout: stdout}
	b.Cleanup(func() {
		p.End()
		if b.Failed() {
			b.Logf("%s said:\n%s", cmd.Path, stderr.String())
		}
	})
	return p
}

// End kills the process, if it has not been yet.
func (p *Process) End() {
	_ = p.Stdin.Close()
	_ = p.Cmd.Process.Kill()
	_ = p.Cmd.Wait()
}

func (p *Process) PID() int { return p.Cmd.Process.Pid }
