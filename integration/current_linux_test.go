package integration

import (
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/protocol/wire"
)

func TestNodesThatReplayTheirLogsServeNothingStale(t *testing.T) {
	t.Parallel()
	const batches, batch = 40, 1000
	nodes := startCluster(t, 3, "--partitions", "1")
	nodes[0].store("gone", "deleted")
	body := "[" + strings.Repeat(`{"topic":"room","data":1},`, batch-1) + `{"topic":"room","data":1}]`
	for range batches {
		if status, answer, err := nodes[0].do(t.Context(), http.MethodPost, "/v1/events", body, "Content-Type", "application/json"); err != nil || status >= 300 || status == http.StatusMultiStatus {
			t.Fatalf("publish: %d %.200s %v", status, answer, err)
		}
	}
	nodes[0].change(http.MethodDelete, "/v1/topics/gone", "")
	mustRun(t, "consumers", "add", "jobs", "jobs.*", "--server", nodes[0].url(""))
	for _, p := range nodes {
		p.kill()
	}
	var asking sync.WaitGroup
	for _, p := range nodes {
		p.start()
		asking.Go(func() {
			for began := time.Now(); time.Since(began) < readyWithin; {
				var gone, last wire.Page
				if p.getJSON("/v1/topics/gone/events?after=earliest", &gone) == nil && len(gone.Events) > 0 {
					t.Errorf("%s served an event of the deleted topic", p.name)
					return
				}
				if p.getJSON("/v1/topics/room/events?after=-1", &last) != nil || !last.UpToDate {
					continue
				}
				if len(last.Events) != 1 || last.Events[0].Offset != batches*batch {
					t.Errorf("%s: got %+v and up_to_date, want offset %d", p.name, last.Events, batches*batch)
				}
				return
			}
			t.Errorf("%s never was up to date", p.name)
		})
	}
	asking.Wait()
	nodes[2].waitReady()
	nodes[0].kill()
	nodes[1].kill()
	wantStaleStateMarked(t, nodes[2])
}

// wantStaleStateMarked reads through a node that has lost its quorum.
func wantStaleStateMarked(t *testing.T, survivor *process) {
	t.Run("a survivor saves a backup only with --stale", func(t *testing.T) {
		save := []string{"snapshot", "save", filepath.Join(t.TempDir(), "backup"), "--server", survivor.url(""), "--output", "json"}
		if _, stderr, code := pushd(t, nil, save...); code == 0 || !strings.Contains(stderr, "--stale") {
			t.Errorf("got exit code %d and %q, want a failure that names --stale", code, stderr)
		}
		if got, stderr, code := pushd(t, nil, append(save, "--stale")...); code != 0 || !strings.Contains(got, `"events": 10000`) || !strings.Contains(stderr, staleWarning) {
			t.Errorf("got exit code %d, %s and %q, want the 10,000 retained events and a warning", code, got, stderr)
		}
	})
	t.Run("subscribe through a survivor warns at its end", func(t *testing.T) {
		_, stderr, code := pushd(t, nil, "subscribe", "room", "--after", "-1", "--timeout", "10s", "--server", survivor.url(""))
		if code != 0 || !strings.Contains(stderr, staleWarning) {
			t.Errorf("got exit code %d and %q, want 0 and a warning", code, stderr)
		}
	})
	t.Run("history through a survivor warns", func(t *testing.T) {
		for _, before := range []string{"latest", "39000"} {
			got, stderr, code := pushd(t, nil, "history", "room", "--before", before, "--limit", "1", "--server", survivor.url(""))
			if code != 0 || got != "1\n" || !strings.Contains(stderr, staleWarning) {
				t.Errorf("before %s: got exit code %d, %q and %q, want an event and a warning", before, code, got, stderr)
			}
		}
	})
}

const staleWarning = "may lack acknowledged events and contain deleted ones"

func TestANodeThatCannotWriteASegmentSaysSoAndExits(t *testing.T) {
	t.Parallel()
	health := "http://" + freeAddr(t)
	p := startNode(t, "n1", "--partitions", "1", "--health-addr", strings.TrimPrefix(health, "http://"))
	limit := &unix.Rlimit{Cur: 17 << 20, Max: 17 << 20} // more than a segment of the log, less than one of a partition
	if err := unix.Prlimit(p.cmd.Process.Pid, unix.RLIMIT_FSIZE, limit, nil); err != nil {
		t.Fatal(err)
	}
	for n := 0; ; n++ {
		if status, _, err := p.post(t.Context(), "big", strings.Repeat("x", 1e6)); err != nil || status >= 500 {
			break
		} else if n > 30 {
			t.Fatalf("no write failed; the last status is %d", status)
		}
	}
	for began := time.Now(); !strings.Contains(p.stderr.String(), "file too large"); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > readyWithin { // not p.wait, which fails once the node has exited
			t.Fatal("the cause is not logged")
		}
	}
	if resp, err := httpClient.Get(health + "/livez"); err == nil {
		if _ = resp.Body.Close(); resp.StatusCode == http.StatusOK {
			t.Error("/livez returned 200 after the failure")
		}
	}
	select {
	case <-p.exited:
	case <-time.After(readyWithin):
		t.Fatal("the node still runs")
	}
	if code := p.cmd.ProcessState.ExitCode(); code != 8 {
		t.Errorf("got exit code %d, want 8", code)
	}
}
