package chaos

import (
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

func TestNodesThatReplayTheirLogsServeNothingStale(t *testing.T) {
	t.Parallel()
	const batches, batch = 40, 1000
	nodes := harness.StartCluster(t, 3, "--partitions", "1")
	nodes[0].Store("gone", "deleted")
	body := "[" + strings.Repeat(`{"topic":"room","data":1},`, batch-1) + `{"topic":"room","data":1}]`
	for range batches {
		if status, answer, err := nodes[0].Do(t.Context(), http.MethodPost, "/v1/events", body, "Content-Type", "application/json"); err != nil || status >= 300 || status == http.StatusMultiStatus {
			t.Fatalf("publish: %d %.200s %v", status, answer, err)
		}
	}
	nodes[0].Change(http.MethodDelete, "/v1/topics/gone", "")
	harness.MustRun(t, "consumers", "add", "jobs", "jobs.*", "--server", nodes[0].URL(""))
	for _, p := range nodes {
		p.Kill()
	}
	var asking sync.WaitGroup
	for _, p := range nodes {
		p.Start()
		asking.Go(func() {
			for began := time.Now(); time.Since(began) < harness.ReadyWithin; {
				var gone, last wire.Page
				if p.GetJSON("/v1/topics/gone/events?after=earliest", &gone) == nil && len(gone.Events) > 0 {
					t.Errorf("%s served an event of the deleted topic", p.Name)
					return
				}
				if p.GetJSON("/v1/topics/room/events?after=-1", &last) != nil || !last.UpToDate {
					continue
				}
				if len(last.Events) != 1 || last.Events[0].Offset != batches*batch {
					t.Errorf("%s: got %+v and up_to_date, want offset %d", p.Name, last.Events, batches*batch)
				}
				return
			}
			t.Errorf("%s never was up to date", p.Name)
		})
	}
	asking.Wait()
	nodes[2].WaitReady()
	nodes[0].Kill()
	nodes[1].Kill()
	wantStaleStateMarked(t, nodes[2])
}

// wantStaleStateMarked reads through a node that has lost its quorum.
func wantStaleStateMarked(t *testing.T, survivor *harness.Process) {
	t.Run("a survivor saves a backup only with --stale", func(t *testing.T) {
		save := []string{"snapshot", "save", filepath.Join(t.TempDir(), "backup"), "--server", survivor.URL(""), "--output", "json"}
		if _, stderr, code := harness.Pushd(t, nil, save...); code == 0 || !strings.Contains(stderr, "--stale") {
			t.Errorf("got exit code %d and %q, want a failure that names --stale", code, stderr)
		}
		if got, stderr, code := harness.Pushd(t, nil, append(save, "--stale")...); code != 0 || !strings.Contains(got, `"events": 10000`) || !strings.Contains(stderr, staleWarning) {
			t.Errorf("got exit code %d, %s and %q, want the 10,000 retained events and a warning", code, got, stderr)
		}
	})
	t.Run("subscribe through a survivor warns at its end", func(t *testing.T) {
		_, stderr, code := harness.Pushd(t, nil, "subscribe", "room", "--after", "-1", "--timeout", "10s", "--server", survivor.URL(""))
		if code != 0 || !strings.Contains(stderr, staleWarning) {
			t.Errorf("got exit code %d and %q, want 0 and a warning", code, stderr)
		}
	})
	t.Run("history through a survivor warns", func(t *testing.T) {
		for _, before := range []string{"latest", "39000"} {
			got, stderr, code := harness.Pushd(t, nil, "history", "room", "--before", before, "--limit", "1", "--server", survivor.URL(""))
			if code != 0 || got != "1\n" || !strings.Contains(stderr, staleWarning) {
				t.Errorf("before %s: got exit code %d, %q and %q, want an event and a warning", before, code, got, stderr)
			}
		}
	})
}

const staleWarning = "may lack acknowledged events and contain deleted ones"

func TestANodeThatCannotWriteASegmentSaysSoAndExits(t *testing.T) {
	t.Parallel()
	health := "http://" + harness.FreeAddr(t)
	p := harness.StartNode(t, "n1", "--partitions", "1", "--health-addr", strings.TrimPrefix(health, "http://"))
	limit := &unix.Rlimit{Cur: 17 << 20, Max: 17 << 20} // more than a segment of the log, less than one of a partition
	if err := unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_FSIZE, limit, nil); err != nil {
		t.Fatal(err)
	}
	for n := 0; ; n++ {
		if status, _, err := p.Post(t.Context(), "big", strings.Repeat("x", 1e6)); err != nil || status >= 500 {
			break
		} else if n > 30 {
			t.Fatalf("no write failed; the last status is %d", status)
		}
	}
	for began := time.Now(); !strings.Contains(p.Stderr.String(), "file too large"); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > harness.ReadyWithin { // not p.wait, which fails once the node has exited
			t.Fatal("the cause is not logged")
		}
	}
	if resp, err := harness.HTTPClient.Get(health + "/livez"); err == nil {
		if _ = resp.Body.Close(); resp.StatusCode == http.StatusOK {
			t.Error("/livez returned 200 after the failure")
		}
	}
	select {
	case <-p.Exited:
	case <-time.After(harness.ReadyWithin):
		t.Fatal("the node still runs")
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("got exit code %d, want 1", code)
	}
}
