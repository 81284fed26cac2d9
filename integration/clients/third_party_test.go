//go:build ci

package clients

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

// TestForeignClientsGetEachEventOnce has well-known clients read a topic while
// their connections are cut.
func TestForeignClientsGetEachEventOnce(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	node, python := tool.Find(t, "node"), tool.Find(t, "/usr/bin/python3")
	if err := exec.Command(python, "-c", "import websockets").Run(); err != nil {
		tool.Missing(t, "python3-websockets is not installed (make deps installs it)")
	}
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(npm.Packages(t), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, "testdata", dir, "foreign.mjs", "foreign.py")
	server := harness.StartNode(t, "n1")
	proxy := startBadProxy(t, []*harness.Process{server})
	lines := make(chan string, 1000)
	speak(t, lines, node, filepath.Join(dir, "foreign.mjs"), proxy.url, server.URL(""))
	speak(t, lines, python, filepath.Join(dir, "foreign.py"), proxy.url)

	got := map[string][]string{}
	clients := []string{"eventsource", "fetch-event-source", "ws", "reconnecting-websocket", "websockets"}
	publish := func(from, to int) {
		for n := from; n <= to; n++ {
			server.Store("foreign", fmt.Sprintf(`{"n":%d}`, n), "Content-Type", "application/json")
		}
	}
	want := func(events ...string) {
		t.Helper()
		late := time.After(harness.SlowWithin)
		for slices.ContainsFunc(clients, func(c string) bool { return len(got[c]) < len(events) }) {
			select {
			case line := <-lines:
				client, event, _ := strings.Cut(line, " ")
				got[client] = append(got[client], event)
			case <-late:
				t.Fatalf("got %v, want %v for each of %v", got, events, clients)
			}
		}
		for _, c := range clients {
			if !slices.Equal(got[c], events) {
				t.Errorf("%s got %v, want %v", c, got[c], events)
			}
		}
	}
	publish(1, 2)
	want("1", "2")
	proxy.begin(faultReset)
	publish(3, 4)
	proxy.end()
	publish(5, 5)
	want("1", "2", "3", "4", "5")
}

// speak runs a program until the test ends, and passes its lines on.
func speak(t *testing.T, lines chan<- string, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stderr = &harness.TailBuffer{}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for s := bufio.NewScanner(out); s.Scan(); {
			lines <- s.Text()
		}
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		if t.Failed() {
			t.Logf("%s said: %s", name, cmd.Stderr)
		}
	})
}
