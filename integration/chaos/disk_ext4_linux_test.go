//go:build ci

package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
)

// freeze makes every write hang until thaw is called.
func (d *loopDisk) freeze() (thaw func()) {
	f, err := os.Open(d.dir)
	if err != nil {
		d.t.Fatal(err)
	}
	const freezeRequest, thawRequest = 0xc0045877, 0xc0045878 // FIFREEZE, FITHAW
	if err := unix.IoctlSetInt(int(f.Fd()), freezeRequest, 0); err != nil {
		d.t.Fatal(err)
	}
	thaw = func() { _, _ = unix.IoctlSetInt(int(f.Fd()), thawRequest, 0), f.Close() }
	d.t.Cleanup(thaw)
	return thaw
}

func TestANodeOnExt4ServesReadsWhileItsDiskIsFullOrHangsAndStopsWhenItFails(t *testing.T) {
	t.Parallel()
	disk, p := newLoopDisk(t, 200), harness.NewNode(t, "n1")
	p.Dir = filepath.Join(disk.dir, "data")
	p.Serve()
	p.Store("a", "before")

	fill(p, 2)
	p.Wait("a refusal", func() error {
		if status, said := p.Ask("POST", "/v1/topics/b/events", "full"); !strings.Contains(said, "disk_full") {
			return fmt.Errorf("got %d %s, want disk_full", status, said)
		}
		return nil
	})
	unfill(p)
	p.Store("a", "after")

	thaw := disk.freeze()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if status, _, err := p.Post(ctx, "b", "frozen"); err == nil && status < 300 {
		t.Errorf("got %d on a frozen disk, want no acknowledgement", status)
	}
	if _, err := p.Get("/debug/pprof/heap?gc=1"); err != nil { // a collection needs every processor
		t.Errorf("collect garbage on a frozen disk: %v", err)
	}
	if got := len(p.Page("topic=a&after=earliest").Events); got != 2 {
		t.Errorf("got %d events on a frozen disk, want 2", got)
	}
	thaw()
	p.Store("a", "thawed")

	disk.cut()
	if p.TryPublish("a", "failed") {
		t.Error("an event was acknowledged on a failed disk")
	}
	select {
	case <-p.Exited:
	case <-time.After(harness.ReadyWithin):
		t.Fatalf("the node runs on a failed disk:\n%s", p.Stderr)
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("got exit code %d, want 1:\n%s", code, p.Stderr)
	}
	disk.mend()
	p.Serve()
	if got := len(p.Newest("topic=a&after=earliest").Events); got != 3 {
		t.Errorf("got %d events after the restart, want 3", got)
	}
}
