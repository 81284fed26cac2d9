//go:build ci

package clients

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// shownAttempt is an expression for the number of the attempt that the page of the application stream shows.
const shownAttempt = `Number($("steps").textContent.match(/^Attempt (\d+)/)?.[1])`

// generatedText returns the whole text of the attempt that a page shows.
func generatedText(t *testing.T, page appPage) string {
	t.Helper()
	attempt, err := strconv.Atoi(page.eval(shownAttempt))
	if err != nil {
		t.Fatal(err)
	}
	return harness.MustRunIn(t, appsDir, "node", "--input-type=module", "--eval", fmt.Sprintf(`import { generate } from "./stream/generator.mjs";
let all = "";
for await (const { text = "" } of generate({ prompt: %q }, %d, { pauseMs: 0 })) all += text;
process.stdout.write(all);`, appMarkup, attempt))
}

func askExample(page appPage, failure string) {
	page.t.Helper()
	previous := page.eval(`location.hash`)
	page.fill("prompt", appMarkup)
	page.fill("failure", failure)
	page.click("Generate")
	page.until(fmt.Sprintf(`location.hash !== %q`, previous))
}

func TestExampleAppStream(t *testing.T) {
	app := startExampleApp(t, "stream")
	ann := app.visit("ann")
	ann.shows("It is not a model.")
	askExample(ann, "once")
	topic := ann.eval(`location.hash.slice(1)`)
	app.leadFromFirstNode(topic)
	app.logged(`(worker: the model is overloaded)`)
	ann.until(shownAttempt + ` >= 2`)
	ann.click("Crash the worker")
	ann.until(shownAttempt + ` >= 3`)
	app.crashNode(topic)
	ann.shows("Tool call: search for “" + appMarkup)
	ann.until(`$("progress").textContent.match(/\d+/) > 2000`)
	ann.screenshot("stream")

	reloaded := app.visit("ann")
	reloaded.eval(fmt.Sprintf(`location.hash = %q`, topic))
	reloaded.reload("Attempt")
	for _, page := range []appPage{reloaded, ann} {
		page.until(`$("stop").disabled`)
		page.want(`$("progress").textContent + $("notice").textContent`, "Complete: 12000 tokens")
		page.want(`$("output").textContent`, generatedText(t, page))
	}

	wantUnfinishedResponsesMarked(t, app, reloaded)
	bob := app.visit("bob")
	bob.eval(fmt.Sprintf(`location.hash = %q`, topic))
	bob.shows("This response is not available")
}

// wantUnfinishedResponsesMarked stops one response, and lets another fail permanently.
func wantUnfinishedResponsesMarked(t *testing.T, app *exampleApp, page appPage) {
	askExample(page, "")
	page.shows("Streaming:")
	page.click("Stop")
	page.shows("Stopped:")
	app.logged(`(\S+): stopped by the user`)
	partial, text := page.eval(`$("output").textContent`), generatedText(t, page)
	if partial == text || !strings.HasPrefix(text, partial) {
		t.Fatalf("after the stop: got %d bytes, want a prefix of the %d generated", len(partial), len(text))
	}
	page.reload("Stopped:")
	page.want(`$("output").textContent + $("notice").textContent`, partial)

	askExample(page, "permanent")
	page.shows("Failed: 1000 tokens")
	page.reload("The model could not finish this response.")
	page.screenshotAt("stream-failed", 420)
}
