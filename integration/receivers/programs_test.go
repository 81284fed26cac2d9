//go:build ci

package receivers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

// peer is a running program.
type peer struct {
	program
	site    *site
	reports atomic.Int64  // so far
	gone    chan struct{} // closed after its last report

	mu     sync.Mutex // guards what follows
	write  func(line []byte) error
	errors []string // that belong to no cell
}

// startPrograms starts each program for the rest of the test.
func startPrograms(t *testing.T, s *site, planted bool) (peers []*peer) {
	for _, program := range programs {
		p := &peer{program: program, site: s, gone: make(chan struct{})}
		t.Cleanup(func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			if len(p.errors) > 0 {
				t.Errorf("%s has logged %d errors; the first is: %s", p.name, len(p.errors), p.errors[0])
			}
		})
		if !planted {
			p.plants = nil
		}
		p.start(t, s, p, p.plants)
		peers = append(peers, p)
	}
	return peers
}

func (p *peer) send(order cell.Order) {
	line, _ := json.Marshal(order) // it has only plain values
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.write(append(line, '\n')) // the trial notices that the program has gone
}

// listen passes reports to their trials until they end.
func (p *peer) listen(reports io.Reader) {
	defer close(p.gone)
	for lines := json.NewDecoder(reports); ; {
		var r cell.Report
		err := lines.Decode(&r)
		if err != nil {
			return
		}
		p.reports.Add(1)
		if c := p.site.cell(r.ID); c != nil {
			c.take(r)
			continue
		}
		p.mu.Lock()
		p.errors = append(p.errors, r.Error)
		p.mu.Unlock()
	}
}

// launch connects a process whose context ends with the test.
func (p *peer) launch(t *testing.T, cmd *exec.Cmd) {
	stderr := &harness.TailBuffer{}
	cmd.Stderr = stderr
	orders, _ := cmd.StdinPipe() // Start reports what fails
	reports, _ := cmd.StdoutPipe()
	err := cmd.Start()
	if err != nil {
		t.Fatal(err)
	}
	p.write = func(line []byte) error {
		_, err := orders.Write(line)
		return err
	}
	go p.listen(reports)
	t.Cleanup(func() {
		<-p.gone
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of %s:\n%s", p.name, stderr)
		}
	})
}

// javaScriptProject returns a directory with the client, its development dependencies and the applications.
func javaScriptProject(t *testing.T, plants []plant) string {
	dir := t.TempDir()
	harness.CopyFiles(t, "testdata", dir, "app.mjs", "node.mjs", "page.mjs", "streams.mjs", "writer.mjs")
	npm.InstallPackages(t, dir)
	source := filepath.Join(dir, "node_modules/@pushd/client")
	writePlanted(t, source, source, plants)
	return dir
}

func startNode(t *testing.T, _ *site, p *peer, plants []plant) {
	cmd := exec.CommandContext(t.Context(), tool.Find(t, "node"), "node.mjs")
	cmd.Dir = javaScriptProject(t, plants)
	p.launch(t, cmd)
}

func startPage(t *testing.T, s *site, p *peer, plants []plant) {
	dir := javaScriptProject(t, plants)
	pusher := filepath.Join(tool.NpmPackages(t, "../clients/testdata/pusher"), "node_modules/pusher-js/dist/web/pusher.js")
	script := harness.MustRunIn(t, dir, "node_modules/.bin/esbuild", "page.mjs", "--bundle", `--define:process.env.NODE_ENV="production"`,
		"--alias:pusher-js="+pusher, "--log-level=error")
	page, connected := fmt.Sprint("/page", s.lastID.Add(1)), make(chan struct{})
	s.routes.HandleFunc(page, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `<!doctype html><meta charset="utf-8"><script src="%s.js"></script>`, page)
	})
	s.routes.HandleFunc(page+".js", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, script) })
	s.routes.HandleFunc(page+"/orders", func(w http.ResponseWriter, r *http.Request) {
		conn, _, _, err := ws.UpgradeHTTP(r, w)
		if err != nil {
			return
		}
		defer conn.Close()
		p.write = func(line []byte) error { return wsutil.WriteServerText(conn, line) }
		close(connected)
		reports, frames := io.Pipe()
		defer frames.Close()
		go p.listen(reports)
		for err == nil {
			var text []byte
			text, err = wsutil.ReadClientText(conn)
			_, _ = frames.Write(text)
		}
	})
	browser.Start(t).NewTab(t, s.backend.URL+page)
	select {
	case <-connected:
	case <-time.After(harness.SlowWithin):
		t.Fatal("the page has not connected")
	}
}

func startGo(t *testing.T, _ *site, p *peer, plants []plant) {
	dir := t.TempDir()
	source, err := filepath.Abs("../../protocol/client")
	if err != nil {
		t.Fatal(err)
	}
	writePlanted(t, source, dir, plants)
	replace := map[string]string{}
	for _, planted := range plants {
		replace[filepath.Join(source, planted.file)] = filepath.Join(dir, planted.file)
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replace}) // it has only strings
	harness.WriteFile(t, filepath.Join(dir, "overlay.json"), string(overlay))
	harness.MustRunIn(t, "../internal/goapp", "go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", dir)
	p.launch(t, exec.CommandContext(t.Context(), filepath.Join(dir, "goapp")))
}

// startPython runs a script of testdata.
func startPython(script string) func(*testing.T, *site, *peer, []plant) {
	return func(t *testing.T, _ *site, p *peer, plants []plant) {
		p.launch(t, pythonCommands(t, plants)(filepath.Join("testdata", script)))
	}
}

// pythonCommands returns a maker of commands that have a copy of the client, and end with the test. It prefers the
// environment of make deps, which has the oldest supported Python.
func pythonCommands(t *testing.T, plants []plant) func(args ...string) *exec.Cmd {
	dir := t.TempDir()
	source := filepath.Join(dir, "pushd")
	err := os.CopyFS(source, os.DirFS(filepath.Join(harness.PythonDir, "pushd")))
	if err != nil {
		t.Fatal(err)
	}
	writePlanted(t, source, source, plants)
	python := tool.Find(t, filepath.Join(tool.PythonBin(), "python3"), "python3")
	return func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), python, args...)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+dir, "PYTHONDONTWRITEBYTECODE=1", "PYTHONUTF8=1")
		return cmd
	}
}
