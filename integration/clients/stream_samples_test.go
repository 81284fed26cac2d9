//go:build ci

package clients

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

const aiStreamPage = "../../cmd/pushd/docs/ai-stream.md"

// aiStreamFile returns a file of the guide, changed to reach node.
func aiStreamFile(t *testing.T, name string, node *harness.Process) string {
	t.Helper()
	block := regexp.MustCompile("(?s)<!-- file: " + regexp.QuoteMeta(name) + " -->\n```js\n(.*?)```").FindStringSubmatch(harness.FileText(t, aiStreamPage))
	if block == nil {
		t.Fatalf("%s has no file %s", aiStreamPage, name)
	}
	return strings.ReplaceAll(block[1], "http://127.0.0.1:7340", node.URL(""))
}

// serveSample returns the URL of a page that renders an element, whose component the sample defines.
func serveSample(t *testing.T, project, sample, element string) string {
	t.Helper()
	harness.WriteFile(t, filepath.Join(project, "sample.jsx"), sample+`import { mount } from "./page.js"; mount(`+element+`);`)
	return serveBundle(t, project, "sample.jsx", "--jsx=automatic")
}

// numberedWords returns "word0 " and the following words.
func numberedWords(count int) []string {
	words := make([]string, count)
	for i := range words {
		words[i] = fmt.Sprintf("word%d ", i)
	}
	return words
}

// unreliableModel replaces the guide's mock. It fails once for the prompt "once", always for "always", and hangs for "hang".
const unreliableModel = `const calls = {};
async function* generate(prompt) {
  const call = calls[prompt] = (calls[prompt] ?? 0) + 1;
  yield { tool: "search" };
  yield { text: "attempt " + call };
  if (prompt === "hang") await new Promise(() => {});
  if (prompt === "always" || call === 1) throw new Error("overloaded");
  yield { text: " is whole" };
}
console.log("ready");
`

func TestTheGuidesWorkerRetriesGivesUpAndStops(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project, node := frameworksProject(t, npm.ClientDir), harness.StartNode(t, "n1")
	harness.MustRun(t, "consumers", "add", "replies", "prompts", "--max-attempts", "2", "--server", node.URL(""))
	harness.MustRun(t, "consumers", "add", "failed-replies", "$consumer.dead.replies", "--server", node.URL(""))
	source := strings.Replace(aiStreamFile(t, "worker.mjs", node), "function* generate(", "function* mock(", 1) + unreliableModel
	harness.WriteFile(t, filepath.Join(project, "worker.mjs"), source)
	harness.WriteFile(t, filepath.Join(project, "ask.mjs"), aiStreamFile(t, "ask.mjs", node))
	var answers strings.Builder
	for _, prompt := range []string{"hang", "once", "always"} {
		topic := strings.TrimSpace(harness.MustRunIn(t, project, "node", "ask.mjs", prompt))
		fmt.Fprintf(&answers, `<div>%s: <Answer client={client} topic=%q /></div>`, prompt, topic)
	}
	sample := aiStreamFile(t, "answer.jsx", node) + fmt.Sprintf(`import { Client } from "@pushd/client"; const client = new Client({ url: %q });`, node.URL(""))
	tab := browser.Start(t).OpenPage(t, serveSample(t, project, sample, "<>"+answers.String()+"</>"))
	wantPageShows(t, tab, "always: waiting")

	worker := exec.CommandContext(t.Context(), "node", "worker.mjs")
	worker.Dir = project
	firstLine(t, worker)
	wantPageShows(t, tab, "once: [search] attempt 2 is whole complete")
	wantPageShows(t, tab, "always: [search] attempt 2 failed")
	wantPageShows(t, tab, "hang: [search] attempt 1 streaming")
	evaluated(t, tab, `document.querySelector("button").click()`)
	wantPageShows(t, tab, "hang: [search] attempt 1 stopped")
}

func TestTheGuidesChatResumesAndStopsWithUseChat(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project, node := frameworksProject(t, npm.ClientDir), harness.StartNode(t, "n1")
	harness.WriteFile(t, filepath.Join(project, "chat.mjs"), aiStreamFile(t, "chat.mjs", node))
	page := serveSample(t, project, aiStreamFile(t, "chat.jsx", node), `<Chat id="c1" savedMessages={[]} />`)
	server := exec.CommandContext(t.Context(), "node", "chat-server.js", page)
	server.Dir = project
	site := firstLine(t, server)
	const click = `document.querySelector("button").click()`
	text := strings.Join(numberedWords(20), "") + "(incomplete) "

	tab := browser.Start(t).OpenPage(t, site)
	wantPageShows(t, tab, "Ask")
	node.WaitFor("the page to find no active stream", func() bool {
		return evaluated(t, tab, `String(performance.getEntriesByName(location.origin + "/api/chat/c1/stream").length)`) == "1"
	})
	evaluated(t, tab, click)
	wantPageShows(t, tab, text+"Stop")
	evaluated(t, tab, `location.href = "about:blank"`)

	tab = browser.Start(t).OpenPage(t, site)
	wantPageShows(t, tab, text+"Stop")
	evaluated(t, tab, click)
	wantPageShows(t, tab, text+"Ask")
	node.WaitFor("the model to be aborted", func() bool { return evaluated(t, tab, `fetch("/aborted").then((r) => r.text())`) == "true" })
	evaluated(t, tab, click)
	wantPageShows(t, tab, "Hi whole Ask")
	if len(tab.Errors) > 0 {
		t.Errorf("the page has logged errors: %q", tab.Errors)
	}
}

func TestTheGuidesSampleForRequestsReadsSSEAsUTF8(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	const python = "/usr/bin/python3" // the one that has Debian's packages
	err := exec.Command(python, "-c", "import requests").Run()
	if err != nil {
		tool.Missing(t, "python3-requests is not installed (make deps installs it)")
	}
	node := harness.StartNode(t, "n1")
	texts := []string{"café", "done ✅ ok", "one\u2028line"}
	for _, text := range texts {
		node.Store("wire", text)
	}
	harness.MustRun(t, "end", "wire", "--server", node.URL(""))
	sample := firstSample(t, "../../cmd/pushd/docs/protocols.md", "python", node)
	variant := strings.NewReplacer("decode_unicode=True", "", "print(line)", "print(line.decode())").Replace(sample)
	for program, intact := range map[string][]string{sample: texts[:2], variant: texts} {
		got := wantSuccess(t, pythonCommand(t, python, "-X", "utf8", "-c", program))
		for _, text := range intact {
			if want := "\ndata: " + text + "\n"; !strings.Contains(got, want) {
				t.Errorf("%s\ngot %q, want the line %q", program, got, want)
			}
		}
	}
}
