package peers

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// process is one node of a measured system.
type process struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout io.Reader
}

// startProcess runs a node until the benchmark ends. It also ends if this
// process dies: a pushd by the signal, a JetStream by its standard input.
func startProcess(b *testing.B, env []string, name string, args ...string) *process {
	b.Helper()
	return loopback.startProcess(b, env, name, args...)
}

// startPinned is startProcess on the servers' CPU.
func startPinned(b *testing.B, env []string, name string, args ...string) *process {
	b.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(append(os.Environ(), "GOMAXPROCS=1", "PUSHD_FOUND_AFTER=0s"), env...)
	return run(b, cmd, func() error { return onServerCPU(cmd.Start) })
}

func run(b *testing.B, cmd *exec.Cmd, start func() error) *process {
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
	p := &process{cmd: cmd, stdin: stdin, stdout: stdout}
	b.Cleanup(func() {
		p.end()
		if b.Failed() {
			b.Logf("%s said:\n%s", cmd.Path, stderr.String())
		}
	})
	return p
}

// end kills the process, if it has not been yet.
func (p *process) end() {
	_ = p.stdin.Close()
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// wait asks until the answer is nil; a process has no other way to tell.
func wait(b *testing.B, what string, ask func() error) {
	b.Helper()
	deadline := time.Now().Add(time.Minute)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			b.Fatalf("waiting for %s: %v", what, err)
		}
		<-tick.C
	}
}
