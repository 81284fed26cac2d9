package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

const droppedLinesMetric = "pushd_log_dropped_lines_total"

// pipeOutput sends the standard output and error of a process into a pipe, and returns the end to read from.
func pipeOutput(t *testing.T, p *harness.Process) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	p.Run = func(cmd *exec.Cmd) error {
		defer w.Close()
		cmd.Stdout, cmd.Stderr = w, w
		return cmd.Start()
	}
	return r
}

// logAuditLines makes a node log lines of over 300 bytes each.
func logAuditLines(p *harness.Process, count int) {
	p.T.Helper()
	for i := range count {
		p.Change(http.MethodPut, fmt.Sprintf("/v1/policies/%s.%d", strings.Repeat("x", 200), i%2), `{"max_events":1}`)
	}
}

func droppedLines(p *harness.Process) int {
	p.T.Helper()
	text, err := p.Get("/metrics")
	found := regexp.MustCompile(`\n` + droppedLinesMetric + ` (\d+)\n`).FindSubmatch(text)
	if found == nil {
		p.T.Fatalf("%s is missing: %v", droppedLinesMetric, err)
	}
	count, _ := strconv.Atoi(string(found[1]))
	return count
}

// readLog reads to the end, and counts the audit lines and the lines that the log reports as dropped.
func readLog(t *testing.T, r io.Reader) (audited, dropped int, messages map[string]bool) {
	messages = map[string]bool{}
	for lines := bufio.NewScanner(r); lines.Scan(); {
		var line struct {
			Msg   string
			Lines int
		}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Errorf("got the line %q: %v", lines.Text(), err)
		}
		messages[line.Msg] = true
		if line.Msg == "admin change" {
			audited++
		}
		dropped += line.Lines
	}
	return audited, dropped, messages
}

func wantCleanStop(t *testing.T, p *harness.Process) {
	t.Helper()
	p.Stop()
	if state := p.Cmd.ProcessState; !state.Success() {
		t.Errorf("after SIGTERM: got %v, want exit code 0", state)
	}
}

func TestANodeOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	p := harness.NewNode(t, "n1")
	log := pipeOutput(t, p)
	p.Serve()
	_ = log.Close()
	logAuditLines(p, 3)
	p.Wait("the count of dropped lines", func() error {
		if got := droppedLines(p); got < 3 {
			return fmt.Errorf("got %d, want at least 3", got)
		}
		return nil
	})
	wantCleanStop(t, p)
}

func TestANodeServesReloadsAndStopsWhileItsLogIsNotRead(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "pushd.yaml")
	harness.WriteFile(t, config, "")
	p := harness.NewNode(t, "n1", "--config", config)
	pipeOutput(t, p)
	p.Serve()
	logAuditLines(p, 400)                            // more than the pipe holds
	for _, timeout := range []string{"21s", "22s"} { // the second follows the first's log line
		harness.WriteFile(t, config, "drain_timeout: "+timeout)
		p.Send(syscall.SIGHUP)
		p.Wait("the reload", func() error {
			if text, err := p.Get("/debug/config"); !strings.Contains(string(text), timeout) {
				return fmt.Errorf("got %q and %v, want %s", text, err, timeout)
			}
			return nil
		})
	}
	wantCleanStop(t, p)
}

func TestAShortStallAndAStopLoseNoLogLine(t *testing.T) {
	t.Parallel()
	p := harness.NewNode(t, "n1")
	log := pipeOutput(t, p)
	p.Serve()
	const changes = 400 // more than the pipe holds
	logAuditLines(p, changes)
	p.Terminate()
	audited, dropped, messages := readLog(t, log)
	if audited < changes || dropped != 0 || !messages["node started"] || !messages["node drains"] {
		t.Errorf("got %d audit lines, %d dropped lines and %v, want %d, none, the start and the stop", audited, dropped, messages, changes)
	}
}

func TestALongStallDropsLogLinesAndCountsThem(t *testing.T) {
	t.Parallel()
	p := harness.NewNode(t, "n1")
	log := pipeOutput(t, p)
	p.Serve()
	changes := 0
	for ; droppedLines(p) == 0 && changes < 20_000; changes += 500 {
		logAuditLines(p, 500)
	}
	counted := droppedLines(p)
	p.Terminate()
	audited, dropped, messages := readLog(t, log)
	if counted == 0 || dropped < counted || audited+dropped < changes || !messages["node drains"] {
		t.Errorf("got %d audit lines, %d dropped by the log, %d by the metric, and %v; want all %d changes accounted for, and the stop",
			audited, dropped, counted, messages, changes)
	}
}

func TestDevOutlivesTheReaderOfItsOutput(t *testing.T) {
	t.Parallel()
	p := harness.NewNode(t, "dev")
	_ = pipeOutput(t, p).Close()
	p.Stderr = &harness.TailBuffer{}
	p.Cmd = exec.Command(harness.Binary, "dev", "--log-level", "info", "--client-addr", p.Client, "--peer-addr", p.Peer, "--gossip-addr", p.Gossip)
	p.Launch()
	p.WaitReady()
	logAuditLines(p, 1)
	wantCleanStop(t, p)
}

func TestAClientCommandEndsWithItsReader(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	node.Store("a", "one")
	client := harness.NewNode(t, "client")
	_ = pipeOutput(t, client).Close()
	client.Cmd = exec.Command(harness.Binary, "subscribe", "a", "--after", "earliest", "--timeout", "30s", "--server", node.URL(""))
	client.Launch()
	<-client.Exited
	if status := client.Cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGPIPE {
		t.Errorf("got %v, want SIGPIPE", client.Cmd.ProcessState)
	}
}
