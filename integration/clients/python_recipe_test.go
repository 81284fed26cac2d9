//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

const pythonRecipe = "../../cmd/pushd/docs/python-stream.md"

// recipe is a directory with the files of the guide's recipe, whose clients have the addresses of nodes.
type recipe struct {
	t    *testing.T
	dir  string
	node *harness.Process // the last one, which stays up
}

// newRecipe saves the guide's files, and runs its pushctl commands.
func newRecipe(t *testing.T, nodes ...*harness.Process) *recipe {
	t.Helper()
	r := &recipe{t: t, dir: t.TempDir(), node: nodes[len(nodes)-1]}
	guide := harness.FileText(t, pythonRecipe)
	_, urls, _ := strings.Cut(serverVariable(nodes...), "=")
	for _, block := range regexp.MustCompile("(?s)<!-- file: (\\S+) -->\n```\\w+\n(.*?)```").FindAllStringSubmatch(guide, -1) {
		r.write(block[1], strings.ReplaceAll(block[2], "http://127.0.0.1:7340", urls))
	}
	harness.CopyFiles(t, "testdata", r.dir, "recipe_worker.py", "recipe_tests.py")
	for _, command := range regexp.MustCompile("(?m)^pushctl (.*)").FindAllStringSubmatch(guide, -1) {
		r.pushctl(strings.ReplaceAll(command[1], "'", ""))
	}
	return r
}

func (r *recipe) write(name, text string) { harness.WriteFile(r.t, filepath.Join(r.dir, name), text) }

func (r *recipe) pushctl(command string) {
	r.t.Helper()
	harness.MustRun(r.t, append(strings.Fields(command), "--server", r.node.URL(""))...)
}

// python returns a command that ends with the test.
func (r *recipe) python(args ...string) *exec.Cmd {
	r.t.Helper()
	client, err := filepath.Abs(harness.PythonDir)
	if err != nil {
		r.t.Fatal(err)
	}
	checked := oldestPython.command(r.t)
	cmd := exec.CommandContext(r.t.Context(), checked.Path, args...)
	cmd.Dir, cmd.Env = r.dir, append(checked.Env, "PYTHONPATH="+client)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// start runs Python in the background, and returns its log and a function that kills it.
func (r *recipe) start(args ...string) (log *harness.TailBuffer, kill func() error) {
	r.t.Helper()
	cmd, log := r.python(args...), &harness.TailBuffer{}
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() {
		_ = cmd.Wait()
		if r.t.Failed() {
			r.t.Logf("%s has logged:\n%s", args, log)
		}
	})
	return log, cmd.Cancel
}

// serve starts the backend, and returns its URL once each of its processes has started.
func (r *recipe) serve(processes int) string {
	r.t.Helper()
	addr := harness.FreeAddr(r.t)
	_, port, _ := strings.Cut(addr, ":")
	log, _ := r.start("-m", "uvicorn", "app:app", "--port", port, "--no-access-log",
		"--workers", fmt.Sprint(processes), "--timeout-worker-healthcheck", "60")
	r.t.Cleanup(func() {
		if strings.Contains(log.String(), "Traceback") {
			r.t.Error("uvicorn has logged an exception")
		}
	})
	r.node.WaitUpTo(harness.SlowWithin, "uvicorn", func() error {
		if started := strings.Count(log.String(), "startup complete"); started < processes {
			return fmt.Errorf("%d of %d processes have started", started, processes)
		}
		response, err := http.Get("http://" + addr)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	return "http://" + addr
}

// answerTab is the recipe's page in Chromium.
type answerTab struct {
	*recipe
	tab *browser.DevTab
}

// ask opens the page, and returns once it waits for a new answer.
func (r *recipe) ask(b *browser.Browser, address string) answerTab {
	r.t.Helper()
	page := answerTab{r, b.OpenPage(r.t, address)}
	page.click("Ask")
	wantPageShows(r.t, page.tab, "pending")
	return page
}

func (a answerTab) click(label string) {
	a.t.Helper()
	wantPageShows(a.t, a.tab, label)
	evaluated(a.t, a.tab, fmt.Sprintf(`(async () => {
		const button = [...document.querySelectorAll("button")].find((one) => one.textContent === %q);
		while (!button.onclick) await new Promise((done) => setTimeout(done, 10));
		setTimeout(() => button.click());
	})()`, label))
}

func (a answerTab) duplicate(b *browser.Browser) answerTab {
	return answerTab{a.recipe, b.OpenPage(a.t, evaluated(a.t, a.tab, "location.href"))}
}

func (a answerTab) reload() {
	evaluated(a.t, a.tab, `document.body.replaceChildren(); setTimeout(() => location.reload()); ""`)
}

func (a answerTab) text() string {
	return evaluated(a.t, a.tab, `document.querySelector("p").textContent`)
}

// textAt returns the answer once the page shows a status.
func (a answerTab) textAt(status string) string {
	a.t.Helper()
	wantPageShows(a.t, a.tab, status)
	return a.text()
}

// waitForText returns the answer once it is acceptable.
func (a answerTab) waitForText(what string, acceptable func(text string) bool) (text string) {
	a.t.Helper()
	a.node.WaitUpTo(harness.SlowWithin, what, func() error {
		text = a.text()
		if !acceptable(text) {
			return fmt.Errorf("the page shows %q", text)
		}
		return nil
	})
	return text
}

// attemptAfter waits for words of another attempt of recipe_worker.py, and returns that attempt's name.
func (a answerTab) attemptAfter(previous string) string {
	a.t.Helper()
	text := a.waitForText("a new attempt", func(text string) bool {
		words := strings.Fields(text)
		return len(words) > 10 && words[1] != previous
	})
	return strings.Fields(text)[1]
}

func TestPythonRecipeRunsInSeveralTests(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	r := newRecipe(t, harness.StartNode(t, "n1"))
	if out := wantSuccess(t, r.python("recipe_tests.py")); !strings.Contains(out, "Ran 3 tests") {
		t.Errorf("got %s, want 3 tests", out)
	}
}

func TestPythonRecipeQueuesResumesAndStopsAnAnswer(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	r, b := newRecipe(t, harness.StartNode(t, "n1")), browser.Start(t)
	first := r.ask(b, r.serve(1))
	r.start("worker.py")
	wantPageShows(t, first.tab, "Word 3.")
	second := first.duplicate(b)
	second.click("Stop")

	got := first.textAt("stopped")
	var want strings.Builder
	want.WriteString("[search] ")
	for n := range strings.Count(got, "Word") {
		fmt.Fprintf(&want, "Word %d. ", n+1)
	}
	if other := second.textAt("stopped"); got != want.String() || other != got {
		t.Errorf("got the answers %q and %q, want each word once in both", got, other)
	}
}

func TestPythonRecipeShowsAFinalFailure(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	r := newRecipe(t, harness.StartNode(t, "n1"))
	r.pushctl("consumers update answers --max-attempts 1")
	r.start("recipe_worker.py")
	page := r.ask(browser.Start(t), r.serve(1))
	page.attemptAfter("")
	r.write("fail", "")
	before := page.textAt("failed")
	page.reload()
	if after := page.textAt("failed"); after != before {
		t.Errorf("got %q after a reload, want %q", after, before)
	}
	r.node.WaitPrinted("consumers dead-letters answers -o json", "the model is overloaded")
}

func TestPythonRecipeKeepsAnAnswerExactThroughFaults(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	r, b := newRecipe(t, nodes...), browser.Start(t)
	r.pushctl("consumers update answers --lease 5s --max-attempts 24") // a busy machine may lose a lease
	_, killWorker := r.start("recipe_worker.py")
	page := r.ask(b, r.serve(2))
	attempt := page.attemptAfter("")

	r.write("fail", "")
	attempt = page.attemptAfter(attempt)

	if err := killWorker(); err != nil {
		t.Fatal(err)
	}
	r.start("recipe_worker.py")
	page.attemptAfter(attempt)

	nodes[0].Kill() // the one that the clients use
	length := len(page.text())
	page.waitForText("more words", func(text string) bool { return len(text) > length+500 })

	reloaded := page.duplicate(b)
	wantPageShows(t, reloaded.tab, "[search]")
	reloaded.reload()
	wantPageShows(t, reloaded.tab, "[search]")

	r.write("finish", "")
	for name, tab := range map[string]answerTab{"open": page, "reloaded": reloaded} {
		got := tab.textAt("complete")
		if want := harness.FileText(t, filepath.Join(r.dir, "answer")); got != want {
			t.Errorf("the %s page shows %q, want %q", name, got, want)
		}
	}
}
