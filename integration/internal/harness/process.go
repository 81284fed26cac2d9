package harness

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// SlowWithin bounds a whole program that a test runs, such as a compiler, a browser or a page of the guide.
const SlowWithin = 2 * time.Minute

// ReadyWithin bounds every wait for a node. A wait usually takes under a second; the rest is for a busy machine. Long
// runs and benchmarks, which move much more data, raise it to SlowWithin.
var ReadyWithin = 30 * time.Second

// Process is one running pushd node.
type Process struct {
	T                    testing.TB
	Name, Dir            string
	Client, Peer, Gossip string // addresses
	Args                 []string
	Strict               bool                  // it gets no --insecure-… flag beyond those in Args
	Program              string                // "": this build's
	Config               *node.Config          // for what has no flag; nil: the program runs with args
	Run                  func(*exec.Cmd) error // starts cmd; nil means cmd.Start
	Trust                *tls.Config           // of its clients; nil: it speaks no TLS
	Token                string                // for what GetJSON asks; "": none
	Cmd                  *exec.Cmd
	Stderr               *TailBuffer
	earlierLogs          []*TailBuffer // stderr before each restart
	Refusals             *TailBuffer   // the responses with an error status; nil: they are not kept
	Exited               chan struct{} // closed when cmd has ended
}

// StartNode runs `pushctl agent` with args and waits for it to be ready.
func StartNode(t testing.TB, name string, args ...string) *Process {
	t.Helper()
	p := NewNode(t, name, args...)
	p.Serve()
	return p
}

// Serve starts the node, for the first time or again, and waits for it to be ready.
func (p *Process) Serve() {
	p.T.Helper()
	p.Start()
	p.WaitReady()
}

// NewNode chooses addresses and a data directory for a node, and kills it when
// the test ends.
func NewNode(t testing.TB, name string, args ...string) *Process {
	t.Helper()
	NotShort(t)
	p := &Process{T: t, Name: name, Dir: t.TempDir(), Client: FreeAddr(t), Peer: FreeAddr(t), Gossip: FreeAddr(t), Args: args, Refusals: &TailBuffer{}}
	t.Cleanup(p.End)
	return p
}

// End kills the process; if the test has failed, its logs and error responses are of interest.
func (p *Process) End() {
	p.Kill()
	if p.T.Failed() && p.Stderr != nil {
		for i, log := range p.earlierLogs {
			p.T.Logf("log of %s before restart %d:\n%s", p.Name, i+1, log)
		}
		p.T.Logf("log of %s:\n%s", p.Name, p.Stderr)
	}
	if p.T.Failed() && p.Refusals != nil {
		p.T.Logf("error responses of %s:\n%s", p.Name, p.Refusals)
	}
}

func (p *Process) Start() {
	p.T.Helper()
	args := append([]string{"agent"}, p.Args...)
	args = append(args, "--node-name", p.Name, "--data-dir", p.Dir,
		"--client-addr", p.Client, "--peer-addr", p.Peer, "--gossip-addr", p.Gossip)
	args = append(args, p.openingFlags()...)
	p.Cmd = exec.Command(cmp.Or(p.Program, Binary), args...)
	if p.Config != nil {
		p.Cmd = p.configured()
	}
	if p.Stderr != nil {
		p.earlierLogs = append(p.earlierLogs, p.Stderr)
	}
	p.Stderr = &TailBuffer{}
	p.Cmd.Stderr = p.Stderr
	p.Launch()
}

// openingFlags spare a test the credentials that it is not about: a cluster key, and a token beside Pusher apps.
func (p *Process) openingFlags() []string {
	has := func(prefix string) bool {
		return slices.ContainsFunc(p.Args, func(arg string) bool { return strings.HasPrefix(arg, prefix) })
	}
	switch {
	case p.Strict:
	case has("--auth-"):
		return []string{"--insecure-cluster"} // a cluster key, if there is one, still applies
	case has("--pusher-app"):
		return []string{"--insecure-no-auth"}
	}
	return nil
}

// Launch starts the command that was made.
func (p *Process) Launch() {
	p.T.Helper()
	run := (*exec.Cmd).Start
	if p.Run != nil {
		run = func(cmd *exec.Cmd) error { return p.Run(cmd) }
	}
	if err := run(p.Cmd); err != nil {
		p.T.Fatalf("start %s: %v", p.Name, err)
	}
	p.Exited = make(chan struct{})
	go func(cmd *exec.Cmd, exited chan struct{}) {
		_ = cmd.Wait()
		close(exited)
	}(p.Cmd, p.Exited)
}

// Kill ends the process as a power cut would end it, memory gone, and waits.
func (p *Process) Kill() { p.Signal(syscall.SIGKILL) }

// Stop asks the process to drain and waits for its end.
func (p *Process) Stop() { p.Signal(syscall.SIGTERM) }

func (p *Process) Signal(sig syscall.Signal) {
	if p.Cmd == nil || p.Cmd.Process == nil {
		return
	}
	_ = p.Cmd.Process.Signal(sig)
	select {
	case <-p.Exited:
	case <-time.After(ReadyWithin):
		p.T.Errorf("%s did not end within %v of signal %v", p.Name, ReadyWithin, sig)
		p.dumpStacks()
	}
}

// dumpStacks ends a node that may hang, and leaves the stacks of its goroutines in its log.
func (p *Process) dumpStacks() {
	p.Send(syscall.SIGQUIT)
	p.Send(syscall.SIGCONT)
	select {
	case <-p.Exited:
	case <-time.After(ReadyWithin):
	}
}

// Terminate asks the process to drain and does not wait.
func (p *Process) Terminate() { p.Send(syscall.SIGTERM) }

func (p *Process) Send(sig syscall.Signal) { _ = p.Cmd.Process.Signal(sig) }

// Freeze stops a running process until SIGCONT. It waits for that, since threads keep running for a moment after the signal.
func (p *Process) Freeze() {
	p.T.Helper()
	p.Send(syscall.SIGSTOP)
	if _, err := syscall.Wait4(p.Cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		p.T.Fatalf("freeze %s: %v", p.Name, err)
	}
}

func (p *Process) HasEnded() bool {
	select {
	case <-p.Exited:
		return true
	default:
		return false
	}
}

// WantExit waits for the end of a node that must not run, which says why.
func (p *Process) WantExit(because ...string) {
	p.T.Helper()
	select {
	case <-p.Exited:
	case <-time.After(ReadyWithin):
		p.T.Fatalf("%s still runs, want it to end and say %q:\n%s", p.Name, because, p.Stderr)
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
		p.T.Errorf("%s: got exit code %d, want 1", p.Name, code)
	}
	for _, want := range because {
		if !strings.Contains(p.Stderr.String(), want) {
			p.T.Errorf("%s does not say %q:\n%s", p.Name, want, p.Stderr)
		}
	}
}

func (p *Process) URL(path string) string {
	if p.Trust != nil {
		return "https://" + p.Client + path
	}
	return "http://" + p.Client + path
}

func (p *Process) WaitReady() {
	p.T.Helper()
	p.Wait("ready", func() error { return p.Check("/readyz") })
}

// WaitReplicas waits until every partition has n voters and a leader, as this
// node sees it.
func (p *Process) WaitReplicas(n int) {
	p.T.Helper()
	p.Wait(fmt.Sprintf("%d voters everywhere", n), func() error {
		s, err := p.Status()
		if err != nil {
			return err
		}
		if len(s.Partitions) == 0 {
			return fmt.Errorf("no partitions")
		}
		for _, part := range s.Partitions {
			voters := 0
			for _, r := range part.Replicas {
				if r.Voter {
					voters++
				}
			}
			if voters != n || part.Leader == "" {
				return fmt.Errorf("partition %d has %d voters and leader %q", part.ID, voters, part.Leader)
			}
		}
		return nil
	})
}

// Wait asks again until the answer is nil. It is the one place that polls: a
// process has no other way to tell a test that it changed.
func (p *Process) Wait(what string, ask func() error) {
	p.T.Helper()
	p.WaitUpTo(ReadyWithin, what, ask)
}

func (p *Process) WaitUpTo(limit time.Duration, what string, ask func() error) {
	p.T.Helper()
	deadline := time.Now().Add(limit)
	for pause := 10 * time.Millisecond; ; pause = min(pause*5/4, 50*time.Millisecond) { // asking costs the nodes CPU
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			p.T.Fatalf("%s: waiting for %s: %v\n%s", p.Name, what, err, p.Stderr)
		}
		select {
		case <-time.After(pause):
		case <-p.Exited:
			p.T.Fatalf("%s ended while the test waited for %s:\n%s", p.Name, what, p.Stderr)
		}
	}
}

func WithClient(p *Process, addr string) *Process {
	p.Client = addr
	return p
}

func WithGossip(p *Process, addr string) *Process {
	p.Gossip = addr
	return p
}

// WaitSaid waits for a text in the node's log.
func (p *Process) WaitSaid(text string) {
	p.T.Helper()
	p.Wait(text, func() error {
		if !strings.Contains(p.Stderr.String(), text) {
			return fmt.Errorf("it has not said so")
		}
		return nil
	})
}
