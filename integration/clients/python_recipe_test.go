//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

const pythonRecipe = "../../cmd/pushd/docs/python-stream.md"

// recipeFiles returns the files of the guide's recipe by name.
func recipeFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, block := range regexp.MustCompile("(?s)<!-- file: (\\S+) -->\n```\\w+\n(.*?)```").FindAllStringSubmatch(harness.FileText(t, pythonRecipe), -1) {
		files[block[1]] = block[2]
	}
	return files
}

// startRecipe serves the recipe with the addresses of nodes, and returns its URL once every worker has started.
func startRecipe(t *testing.T, workers int, nodes []*harness.Process) string {
	t.Helper()
	dir, addr := t.TempDir(), harness.FreeAddr(t)
	_, urls, _ := strings.Cut(serverVariable(nodes...), "=")
	for name, text := range recipeFiles(t) {
		harness.WriteFile(t, filepath.Join(dir, name), strings.ReplaceAll(text, "http://127.0.0.1:7340", urls))
	}
	client, err := filepath.Abs(harness.PythonDir)
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := strings.Cut(addr, ":")
	cmd := oldestPython.command(t, "-m", "uvicorn", "app:app", "--port", port, "--no-access-log",
		"--workers", fmt.Sprint(workers), "--timeout-worker-healthcheck", "60")
	log := &harness.TailBuffer{}
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(cmd.Env, "PYTHONPATH="+client), log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() || strings.Contains(log.String(), "Traceback") {
			t.Errorf("uvicorn has logged:\n%s", log)
		}
	})
	nodes[0].WaitUpTo(harness.SlowWithin, "uvicorn", func() error {
		if started := strings.Count(log.String(), "startup complete"); started < workers {
			return fmt.Errorf("%d of %d workers have started", started, workers)
		}
		response, err := http.Get("http://" + addr)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	return "http://" + addr
}

// wantMoreWords waits until the answer is longer than it is now.
func wantMoreWords(t *testing.T, tab *browser.DevTab) {
	t.Helper()
	wantPageShows(t, tab, "Word 1. ")
	words := strings.Count(evaluated(t, tab, `document.querySelector("p").textContent`), "Word")
	wantPageShows(t, tab, fmt.Sprintf("Word %d.", words+5))
}

func TestPythonRecipeIsShort(t *testing.T) {
	files := recipeFiles(t)
	if lines := strings.Count(files["app.py"]+files["index.html"], "\n"); len(files) != 2 || lines >= 60 {
		t.Errorf("got %d lines in %d files, want fewer than 60 in app.py and index.html", lines, len(files))
	}
}

func TestPythonRecipeResumesAndStopsAnAnswer(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	t.Run("one node", func(t *testing.T) {
		useRecipe(t, startRecipe(t, 1, []*harness.Process{harness.StartNode(t, "n1")}), func() {})
	})
	t.Run("two workers and three nodes, of which the one in use is killed", func(t *testing.T) {
		nodes := harness.StartCluster(t, 3)
		useRecipe(t, startRecipe(t, 2, nodes), nodes[0].Kill)
	})
}

// useRecipe asks, causes a fault during the answer, reloads, and stops the answer from a second tab.
func useRecipe(t *testing.T, address string, fault func()) {
	b := browser.Start(t)
	tab := b.OpenPage(t, address)
	wantPageShows(t, tab, "Ask")
	const click = `(async () => {
		const button = document.querySelectorAll("button")[%d];
		while (!button.onclick) await new Promise((done) => setTimeout(done, 10));
		setTimeout(() => button.click());
	})()`
	evaluated(t, tab, fmt.Sprintf(click, 0))
	wantMoreWords(t, tab)
	fault()
	wantMoreWords(t, tab)

	evaluated(t, tab, `document.body.replaceChildren(); setTimeout(() => location.reload()); ""`)
	wantMoreWords(t, tab)
	second := b.OpenPage(t, evaluated(t, tab, "location.href"))
	wantMoreWords(t, second)
	evaluated(t, second, fmt.Sprintf(click, 1))

	var answers []string
	for _, page := range []*browser.DevTab{tab, second} {
		wantPageShows(t, page, "[end]")
		answers = append(answers, evaluated(t, page, `document.querySelector("p").textContent`))
	}
	var want strings.Builder
	for n := range strings.Count(answers[0], "Word") {
		fmt.Fprintf(&want, "Word %d. ", n+1)
	}
	want.WriteString("[end]")
	if answers[0] != want.String() || answers[1] != answers[0] || strings.Contains(answers[0], "Word 2999.") {
		t.Errorf("got the answers %q, want each word once in both, up to the stop", answers)
	}
}
