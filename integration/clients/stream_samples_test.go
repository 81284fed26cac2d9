//go:build ci

package clients

import (
	"fmt"
	"os"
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

var javaScriptBlock = regexp.MustCompile("(?s)```js\n(.*?)```")

// aiStreamSample returns the block of the guide that defines a function, changed to reach node.
func aiStreamSample(t *testing.T, function string, node *harness.Process) string {
	t.Helper()
	text, err := os.ReadFile(aiStreamPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range javaScriptBlock.FindAllStringSubmatch(string(text), -1) {
		if strings.Contains(block[1], "function "+function+"(") {
			return strings.ReplaceAll(block[1], "http://127.0.0.1:7340", node.URL(""))
		}
	}
	t.Fatalf("%s does not define %s", aiStreamPage, function)
	return ""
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

func TestTheGuidesAnswerShowsAWholeStream(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project, node := frameworksProject(t, npm.ClientDir), harness.StartNode(t, "n1")
	harness.MustRunIn(t, project, "node", "--input-type=module", "--eval", `import { Client } from "@pushd/client";
import { createResumableStreamContext } from "@pushd/client/server";
const streams = createResumableStreamContext({ client: new Client({ url: process.argv[1] }) });
await streams.createNewResumableStream("a", () => ReadableStream.from(Array.from({ length: 300 }, (_, i) => "word" + i + " ")));`, node.URL(""))
	sample := aiStreamSample(t, "Answer", node) + `import { Client } from "@pushd/client";`
	element := fmt.Sprintf(`<><Answer client={new Client({ url: %q })} topic="streams.a" />(end)</>`, node.URL(""))
	tab := browser.Start(t).OpenPage(t, serveSample(t, project, sample, element))
	wantPageShows(t, tab, strings.Join(numberedWords(300), "")+"(end)")
}

func TestTheGuidesChatResumesAndStopsWithUseChat(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project, node := frameworksProject(t, npm.ClientDir), harness.StartNode(t, "n1")
	harness.WriteFile(t, filepath.Join(project, "chat.mjs"), aiStreamSample(t, "resume", node))
	page := serveSample(t, project, aiStreamSample(t, "Chat", node), `<Chat id="c1" savedMessages={[]} />`)
	server := exec.CommandContext(t.Context(), "node", "chat-server.js", page)
	server.Dir = project
	site := firstLine(t, server)
	const click = `document.querySelector("button").click()`
	text := strings.Join(numberedWords(20), "")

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
