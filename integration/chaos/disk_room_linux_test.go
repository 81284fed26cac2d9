//go:build ci

package chaos

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/disks"
	"github.com/pushd/pushd/integration/internal/harness"
)

const auditEvents = 400

func TestANodeOnAHalfFullDiskCatchesUpAfterMissingADeletion(t *testing.T) {
	t.Parallel()
	wantRefill(missADeletion(t))
}

// missADeletion returns a running and a stopped node of three. Events half fill the disk of the stopped one, and the
// others have rewritten them.
func missADeletion(t *testing.T) (first, away *harness.Process) {
	disk, nodes := newLoopDisk(t, 768), harness.NewNodes(t, 3)
	first, away = nodes[0], nodes[2]
	away.Dir = filepath.Join(disk.dir, "data")
	harness.ServeCluster(nodes)
	topics := topicPerPartition(6)
	audit, small := topics[0], topics[3] // in the same one of three partitions
	first.Put("/v1/policies/"+audit, fmt.Sprintf(`{"max_events":%d,"max_bytes":1000000000}`, auditEvents))
	for i := range auditEvents {
		first.Store(audit, strings.Repeat("a", 1e6))
		if i%20 == 0 {
			first.Store(small, "s")
		}
	}
	first.WaitWhole(3)
	away.Stop()
	stale := slices.Concat(first.Files("part/p0000/*.seg"), nodes[1].Files("part/p0000/*.seg"))
	first.Remove("/v1/topics/" + small)
	for range 50 {
		first.Store(audit, strings.Repeat("b", 1e6))
	}
	first.WaitUpTo(5*time.Minute, "the erasure", func() error {
		now := slices.Concat(first.Files("part/p0000/*.seg"), nodes[1].Files("part/p0000/*.seg"))
		if rewritten := harness.Without(stale, now); len(rewritten) < len(stale)-2 { // the last one of each may lack the topic
			return fmt.Errorf("got the segments %q", now)
		}
		return nil
	})
	return first, away
}

// wantRefill starts the stopped node of [missADeletion], which must then be able to stand in for the other.
func wantRefill(first, away *harness.Process) {
	topics := topicPerPartition(6)
	away.Start()
	away.WaitUpTo(3*time.Minute, "a refilled replica", func() error { return away.Check("/readyz") })
	away.WaitSaid("an emptied replica has caught up")
	first.WaitWhole(3)
	first.Kill()
	for _, topic := range topics[:3] {
		away.Store(topic, "the quorum needs this node")
	}
	if got := len(away.Everything(topics[0])); got != auditEvents {
		away.T.Errorf("got %d events, want %d", got, auditEvents)
	}
}

// flood has 64 clients publish large events to a node, until each gets an error with a text or done returns true.
func flood(p *harness.Process, text string, done func() bool) {
	topics, data := topicPerPartition(96), strings.Repeat("x", 1000<<10)
	var publishers sync.WaitGroup
	for client := range 64 {
		publishers.Go(func() {
			for i := range 400 {
				_, response, _ := p.Post(p.T.Context(), topics[(client+i)%len(topics)], data)
				if strings.Contains(string(response), text) || done() {
					return
				}
			}
			p.T.Errorf("publisher %d never got %s", client, text)
		})
	}
	publishers.Wait()
}

func TestFastPublishersDoNotStopANodeWithASmallDisk(t *testing.T) {
	t.Parallel()
	dir, p := disks.Small(t, 400), harness.NewNode(t, "n1", "--partitions", "12")
	p.Dir = dir
	p.Serve()
	flood(p, "disk_full", p.HasEnded)
	if p.HasEnded() {
		t.Fatalf("the node has exited:\n%s", p.Stderr)
	}
	p.Kill()
	p.Serve()
	p.Put("/v1/policies/even.*", `{"max_events":1}`)
	p.WaitFor("room for an event", func() bool { return p.TryPublish("t", "room") })
}

// A leader with room goes on until its followers are full. The margin of such a disk is less than a segment of the log.
func TestFastPublishersDoNotStopFollowersWithSmallDisks(t *testing.T) {
	t.Parallel()
	dirs := []string{disks.Small(t, 2000), disks.Small(t, 300), disks.Small(t, 300)}
	nodes := harness.NewNodes(t, len(dirs), "--partitions", "12")
	for i, p := range nodes {
		p.Dir = dirs[i]
	}
	harness.ServeCluster(nodes)
	lacksRoom := func(p *harness.Process) bool { return strings.Contains(p.Stderr.String(), "until space is freed") }
	for round := 0; !slices.ContainsFunc(nodes[1:], lacksRoom); round++ { // on a busy machine, other errors end a round
		if round == 5 {
			t.Fatal("the publishers have filled no disk")
		}
		flood(nodes[0], `"code"`, func() bool { return slices.ContainsFunc(nodes, (*harness.Process).HasEnded) })
	}
	for _, p := range nodes[1:] {
		if p.HasEnded() {
			t.Fatalf("%s has exited:\n%s", p.Name, p.Stderr)
		}
		err := syscall.Mount("", filepath.Dir(p.Dir), "", syscall.MS_REMOUNT, "size=2000m")
		if err != nil {
			t.Fatal(err)
		}
	}
	nodes[0].WaitWhole(len(nodes))
}

func TestANodeWithoutInodesAsksForRoomAndKeepsItsEvents(t *testing.T) {
	t.Parallel()
	dir, p := disks.Small(t, 2048), harness.NewNode(t, "n1")
	p.Dir = dir
	others := filepath.Join(filepath.Dir(dir), "others")
	err := errors.Join(syscall.Mount("", filepath.Dir(dir), "", syscall.MS_REMOUNT, "nr_inodes=200"), os.Mkdir(others, 0o700))
	if err != nil {
		t.Fatal(err)
	}
	p.Serve()
	p.Store("t", "first")
	stored := 1
	for i := 0; i < 200 && !p.HasEnded(); i++ {
		for full := error(nil); full == nil; {
			_, full = os.MkdirTemp(others, "")
		}
		status, _, _ := p.Post(t.Context(), "t", strings.Repeat("x", 512<<10))
		if status == http.StatusCreated {
			stored++
		}
	}
	p.WaitFor("its exit", p.HasEnded)
	said, code := p.Stderr.String(), p.Cmd.ProcessState.ExitCode()
	if code != 1 || !strings.Contains(said, "Keep the data directory, make room") || strings.Contains(said, "cluster rm") {
		t.Errorf("got exit code %d, want 1 and the advice to make room:\n%s", code, said)
	}
	err = os.RemoveAll(others)
	if err != nil {
		t.Fatal(err)
	}
	p.Serve()
	if got := len(p.Everything("t")); got < stored {
		t.Errorf("got %d events, want at least %d", got, stored)
	}
}
