//go:build ci

package clients

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
)

// These models log and quote their prompt, and continue until the file finish exists.
const (
	quotingJavaScript = `import { existsSync } from "node:fs";
async function* generate(prompt) {
  console.error("model:", prompt);
  do {
    yield { text: "quoting " + prompt };
    await new Promise((done) => setTimeout(done, 200));
  } while (!existsSync("finish"));
}
`
	quotingPython = `import asyncio, os, sys, worker
async def generate(prompt):
    print("model:", prompt, file=sys.stderr)
    while not os.path.exists("finish"):
        yield {"text": "quoting " + prompt}
        await asyncio.sleep(0.2)
worker.generate = generate
asyncio.run(worker.main())
`
)

func TestTheJavaScriptRecipeHonorsRemovalsAndSIGTERM(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	r := &recipe{t: t, dir: t.TempDir(), node: harness.StartNode(t, "n1")}
	npm.InstallPackages(t, r.dir)
	r.pushctl("consumers add replies prompts --max-attempts 3")
	r.pushctl("consumers add failed-replies $consumer.dead.replies")
	r.write("worker.mjs", quotingJavaScript+strings.Replace(aiStreamFile(t, "worker.mjs", r.node), "function* generate(", "function* mock(", 1))
	r.write("ask.mjs", aiStreamFile(t, "ask.mjs", r.node))
	worker := exec.Command("node", "--experimental-websocket", "worker.mjs")
	worker.Dir = r.dir
	r.removeAndTerminate(worker, func(prompt string) string {
		return strings.TrimSpace(harness.MustRunIn(t, r.dir, "node", "ask.mjs", prompt))
	})
}

func TestThePythonRecipeHonorsRemovalsAndSIGTERM(t *testing.T) {
	t.Parallel()
	r := newRecipe(t, harness.StartNode(t, "n1"))
	backend := &harness.Process{T: t, Client: strings.TrimPrefix(r.serve(1), "http://")}
	r.removeAndTerminate(r.python("-c", quotingPython), func(prompt string) string {
		_, id := backend.Ask(http.MethodPost, "/answers?prompt="+prompt, "")
		return "streams." + strings.Trim(id, `"`)
	})
}

// removeAndTerminate removes answers in each way, and stops the worker during another. ask returns a new answer's topic.
func (r *recipe) removeAndTerminate(cmd *exec.Cmd, ask func(prompt string) string) {
	deleted, expired, erased, running, kept := ask("secret1"), ask("secret2"), ask("secret3"), ask("secret4"), ask("kept")
	r.pushctl("topics rm --force " + deleted)
	r.pushctl("erase " + erased + " 1")
	r.pushctl("policies set " + expired + " --max-age 1s --force")
	r.node.WaitFor("the start to expire", func() bool { return !strings.Contains(r.stored(expired), `"start"`) })
	r.pushctl("policies set " + expired + " --max-age 1h")

	worker := &harness.Process{T: r.t, Name: "worker", Cmd: cmd, Stderr: &harness.TailBuffer{}}
	cmd.Stderr = worker.Stderr
	worker.Launch()
	r.t.Cleanup(worker.End)
	r.waitStored(running, "quoting")
	r.pushctl("topics rm --force " + running)
	for _, topic := range []string{deleted, expired, erased, running} {
		r.waitStored(topic, `"data":"failed"`)
	}
	if got := r.stored("**") + r.stored("$consumer.dead.*"); strings.Contains(got, "secret") {
		r.t.Errorf("got %s, want no removed prompt or answer", got)
	}
	if got := strings.Count(worker.Stderr.String(), "model: secret"); got != 1 {
		r.t.Errorf("got %d calls of the model for removed prompts, want only the one before its deletion", got)
	}

	r.waitStored(kept, "quoting")
	worker.Terminate()
	chunks := strings.Count(r.stored(kept), "quoting")
	worker.WaitFor("the answer to continue", func() bool { return strings.Count(r.stored(kept), "quoting") > chunks+3 })
	r.write("finish", "")
	worker.Signal(0) // only waits for the exit
	if code, got := cmd.ProcessState.ExitCode(), r.stored(kept); code != 0 || !strings.Contains(got, `"data":"complete"`) {
		r.t.Errorf("got the exit code %d and %s, want 0 and a complete answer", code, got)
	}
}

func (r *recipe) stored(topics string) string {
	r.t.Helper()
	status, page := r.node.Ask(http.MethodGet, "/v1/events?after=earliest&limit=1000&topic="+topics, "")
	if status != http.StatusOK {
		r.t.Fatalf("read %s: got %d %s, want 200", topics, status, page)
	}
	return page
}

func (r *recipe) waitStored(topic, text string) {
	r.t.Helper()
	r.node.WaitFor(text+" in "+topic, func() bool { return strings.Contains(r.stored(topic), text) })
}
