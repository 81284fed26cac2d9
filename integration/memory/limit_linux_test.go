//go:build ci

package memory

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// limitedNode is a node that is killed when it exceeds its memory. A watchdog does that, unless PUSHD_CGROUP names a
// directory of the memory controller, in which each node then gets a group.
type limitedNode struct {
	*harness.Process
	mib     int
	peakMiB atomic.Int64 // of anonymous memory
}

func limit(p *harness.Process, mib int) *limitedNode {
	n := &limitedNode{Process: p, mib: mib}
	group := n.makeCgroup()
	p.Run = func(cmd *exec.Cmd) error {
		if group == "" {
			cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%d", n.mib<<20/100*85)) // as a node derives it from a cgroup
		} else {
			cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group}, cmd.Args...)
		}
		err := cmd.Start()
		if err == nil {
			go n.watch(cmd.Process, group == "")
		}
		return err
	}
	return n
}

func (n *limitedNode) makeCgroup() string {
	parent := os.Getenv("PUSHD_CGROUP")
	if parent == "" {
		return ""
	}
	group, err := os.MkdirTemp(parent, "pushd-")
	if err != nil {
		n.T.Fatal(err)
	}
	n.T.Cleanup(func() {
		n.Kill()
		_ = os.Remove(group)
	})
	bytes := fmt.Append(nil, n.mib<<20)
	err = os.WriteFile(filepath.Join(group, "memory.max"), bytes, 0o600)
	if err != nil {
		err = os.WriteFile(filepath.Join(group, "memory.limit_in_bytes"), bytes, 0o600) // cgroup v1
	}
	if err != nil {
		n.T.Fatal(err)
	}
	return group
}

// watch records the peak of a process until it ends.
func (n *limitedNode) watch(process *os.Process, kills bool) {
	for ; ; time.Sleep(10 * time.Millisecond) {
		mib, alive := anonymousMiB(process.Pid)
		if !alive {
			return
		}
		n.peakMiB.Store(max(mib, n.peakMiB.Load()))
		if kills && mib > int64(n.mib) {
			n.saveProfile()
			_ = process.Signal(syscall.SIGKILL)
			return
		}
	}
}

func anonymousMiB(pid int) (mib int64, alive bool) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, err := fmt.Sscan(rest, &mib)
	return mib >> 10, err == nil
}

// saveProfile writes the heap profile of a node that is about to be killed, if PUSHD_PROFILES names a directory.
func (n *limitedNode) saveProfile() {
	dir := os.Getenv("PUSHD_PROFILES")
	if dir == "" {
		return
	}
	profile, err := n.Get("/debug/pprof/heap")
	if err == nil {
		_ = os.WriteFile(filepath.Join(dir, filepath.Base(n.T.Name())+"-"+n.Name+".pprof"), profile, 0o600)
	}
}

// restart kills or stops the node, and starts it again.
func (n *limitedNode) restart(signal syscall.Signal) {
	n.T.Helper()
	n.wantAlive()
	n.Signal(signal)
	n.Serve()
}

func (n *limitedNode) wantAlive() {
	n.T.Helper()
	if n.HasEnded() || n.peakMiB.Load() > int64(n.mib) {
		n.T.Fatalf("%s was killed, with a peak of %d of its %d MiB", n.Name, n.peakMiB.Load(), n.mib)
	}
}
