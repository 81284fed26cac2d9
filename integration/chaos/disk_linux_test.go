//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
)

// fill leaves so many MiB free on the node's disk, as somebody else's file.
func fill(p *harness.Process, leaveMiB int64) {
	p.T.Helper()
	err := disks.LeaveFree(p.Dir, leaveMiB)
	if err != nil {
		p.T.Fatal(err)
	}
}

// allocate makes a file of n bytes.
func allocate(path string, n int64) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(syscall.Fallocate(int(f.Fd()), 0, 0, n), f.Close())
}

func unfill(p *harness.Process) { _ = os.Remove(filepath.Join(filepath.Dir(p.Dir), "filler")) }

func TestAFullDiskRefusesEventsServesReadersAndRecovers(t *testing.T) {
	t.Parallel()
	var dirs []string
	for range 3 {
		dirs = append(dirs, disks.Small(t, 200)) // a tenth, 20 MiB, is the least; a quarter of that for anything
	}
	nodes := harness.NewNodes(t, 3)
	for i, p := range nodes {
		p.Dir = dirs[i]
		p.Serve()
	}
	nodes[0].WaitReplicas(3)
	nodes[0].Store("full", "before")
	nodes[0].WaitWhole(3)
	for _, left := range []int64{15, 2} {
		for _, p := range nodes {
			fill(p, left)
		}
		nodes[0].Wait("a refusal", func() error {
			if status, said := nodes[0].Ask("POST", "/v1/topics/full/events", "during"); status != 503 || !strings.Contains(said, string(protocol.DiskFull)) {
				return fmt.Errorf("%d MiB left: got %d %s, want 503 disk_full", left, status, said)
			}
			return nil
		})
		if page := nodes[1].Page("topic=full&after=earliest"); len(page.Events) == 0 {
			t.Errorf("%d MiB left: reading got nothing", left)
		}
		harness.LeaderOf(t, nodes, "full").Kill() // votes find room
		for _, p := range nodes {
			if p.HasEnded() {
				p.Serve()
			}
		}
		for _, p := range nodes {
			unfill(p)
		}
		nodes[0].Store(fmt.Sprint("room.", left), "x")
	}
	nodes[0].WaitWhole(3)
}

// injectIntoSyncs returns strace's arguments for a fault in fdatasync.
func injectIntoSyncs(p *harness.Process, fault string) []string {
	return []string{"-f", "-qq", "-e", "trace=fdatasync", "-e", "inject=fdatasync:" + fault, "-p", fmt.Sprint(p.Cmd.Process.Pid)}
}

// TestANodeWhoseSyncFailsStopsAtOnce injects EIO into every later fdatasync of a leader.
func TestANodeWhoseSyncFailsStopsAtOnce(t *testing.T) {
	t.Parallel()
	strace := tool.Find(t, "strace")
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("eio", "before")
	victim := harness.LeaderOf(t, nodes, "eio")
	other := harness.Another(nodes, victim)
	inject := exec.Command(strace, injectIntoSyncs(victim, "error=EIO")...)
	if err := inject.Start(); err != nil {
		tool.Missing(t, fmt.Sprintf("strace can not be started: %v", err))
	}
	defer func() { _ = inject.Process.Kill(); _ = inject.Wait() }()
	other.Wait("the victim's end", func() error {
		if victim.HasEnded() {
			return nil
		}
		return fmt.Errorf("it runs on; acknowledged: %v", victim.TryPublish("eio", time.Now().String()))
	})
	watch := harness.StartWatch()
	status, stored := other.Publish("eio", "after", "Pushd-Event-Id", "after")
	if watch.WantWithin(t, 3*time.Second, "an event was stored elsewhere"); status > 201 {
		t.Errorf("publish elsewhere: got %d, want 201", status)
	}
	if code := victim.Cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, want := range []string{"input/output error", "dmesg", "--data-dir"} {
		if !strings.Contains(victim.Stderr.String(), want) {
			t.Errorf("its last words lack %q:\n%s", want, victim.Stderr)
		}
	}
	victim.Serve() // the disk is well again
	nodes[0].WaitWhole(3)
	if page := victim.Newest("topic=eio&after=earliest"); len(page.Events) < int(stored.Offset) {
		t.Errorf("the node come back has %d events, want %d", len(page.Events), stored.Offset)
	}
}

// TestAnInterruptedSyncIsRetried injects EINTR into every second fdatasync.
func TestAnInterruptedSyncIsRetried(t *testing.T) {
	t.Parallel()
	p, trace := harness.StartNode(t, "n1"), &harness.TailBuffer{}
	inject := exec.Command(tool.Find(t, "strace"), injectIntoSyncs(p, "error=EINTR:when=1+2")...)
	inject.Stderr = trace
	if err := inject.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = inject.Process.Kill(); _ = inject.Wait() }()
	p.Wait("publishes across five interruptions", func() error {
		p.Store("eintr", "x")
		if strings.Count(trace.String(), "EINTR (Interrupted system call) (INJECTED)") < 5 {
			return fmt.Errorf("got the trace %q", trace)
		}
		return nil
	})
}
