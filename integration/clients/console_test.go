//go:build ci

package clients

import (
	_ "embed"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
)

// consoleControls notes in the page which controls it shows and which are used.
//
//go:embed testdata/controls.js
var consoleControls string

// consoleUser uses the console as people do: by its words.
type consoleUser struct {
	t     *testing.T
	tab   *browser.DevTab
	node  *harness.Process // whose console it is
	other *harness.Process // asked for what has become of it
}

func openConsole(t *testing.T, b *browser.Browser, node, other *harness.Process) *consoleUser {
	t.Helper()
	u := &consoleUser{t: t, tab: b.OpenTab(t), node: node, other: other}
	u.calls("Page.enable", nil)
	u.calls("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": consoleControls})
	u.calls("Emulation.setFocusEmulationEnabled", map[string]any{"enabled": true})
	u.calls("Profiler.enable", nil)
	u.calls("Profiler.startPreciseCoverage", map[string]any{"callCount": true})
	u.calls("Page.navigate", map[string]any{"url": node.URL("/console/")})
	u.sees("Overview")
	return u
}

func (u *consoleUser) calls(method string, params map[string]any) {
	u.t.Helper()
	if err := u.tab.Call(method, params, nil); err != nil {
		u.t.Fatal(err)
	}
}

func (u *consoleUser) run(script string) string {
	u.t.Helper()
	got, err := u.tab.Evaluate(script)
	if err != nil {
		u.t.Fatalf("at %s: %v", u.node.Name, err)
	}
	return got
}

// sees waits until the page shows all the texts.
func (u *consoleUser) sees(texts ...string) {
	u.t.Helper()
	for _, text := range texts {
		if err := u.tab.WaitFor(text); err != nil {
			u.t.Fatalf("the console of %s does not show %q: %v", u.node.Name, text, err)
		}
	}
}

// shows waits until the first element that a selector finds has exactly this text.
func (u *consoleUser) shows(selector, text string) {
	u.t.Helper()
	u.run(fmt.Sprintf(`new Promise((done, fail) => {
	const look = () => document.querySelector(%[1]q)?.textContent === %[2]q && done("");
	new MutationObserver(look).observe(document, { subtree: true, childList: true });
	setTimeout(() => fail(new Error(%[1]q + " is " + document.querySelector(%[1]q)?.textContent)), %[3]s);
	look();
})`, selector, text, browser.PageWithin()))
}

// visits opens a page of the console by its address after "#/", and waits until the page before is gone.
func (u *consoleUser) visits(page string, texts ...string) {
	u.t.Helper()
	u.run(`new Promise((done) => {
	const to = "#/" + ` + strconv.Quote(page) + `;
	if (location.hash === to) return done("");
	new MutationObserver(() => done("")).observe(document.getElementById("main"), { childList: true });
	location.hash = to;
})`)
	u.sees(texts...)
}

// presses waits until a button, link or event that begins with this label can be pressed, and presses it.
func (u *consoleUser) presses(label string, texts ...string) {
	u.t.Helper()
	u.run(`findControl("a, button, summary, [type=checkbox]", ` + strconv.Quote(label) + `).then(async (el) => {
	const before = location.hash;
	el.click();
	// A search replaces the page, and would discard what is typed into the old form.
	while (location.hash !== before && el.isConnected && el.closest("[role=search]")) await new Promise((next) => setTimeout(next, 5));
	return "";
})`)
	u.sees(texts...)
}

// cancels opens a dialog and leaves it without doing anything.
func (u *consoleUser) cancels(label string, texts ...string) {
	u.t.Helper()
	u.presses(label, texts...)
	u.presses("Cancel")
	u.run(`new Promise((done) => {
	const look = () => document.querySelector("dialog") ?? done("");
	new MutationObserver(look).observe(document, { subtree: true, childList: true });
	look();
})`)
}

// fills writes into the field with this label, or chooses from it.
func (u *consoleUser) fills(label, value string) {
	u.t.Helper()
	u.run(`findControl("input, select, textarea", ` + strconv.Quote(label) + `).then((el) => {
	el.focus();
	el.value = ` + strconv.Quote(value) + `;
	el.dispatchEvent(new InputEvent("input", { bubbles: true }));
	el.dispatchEvent(new Event("change", { bubbles: true }));
	return "";
})`)
}

// finds waits until the other node answers with a text.
func (u *consoleUser) finds(path, text string) {
	u.t.Helper()
	u.other.Wait(path+" with "+text, func() error {
		if status, got := u.other.Ask(http.MethodGet, path, ""); !strings.Contains(got, text) {
			return fmt.Errorf("got %d %s", status, got)
		}
		return nil
	})
}

// asks sends a request to the other node, which must not refuse it.
func (u *consoleUser) asks(method, path, body string) {
	u.t.Helper()
	if status, got := u.other.Ask(method, path, body); status >= 300 {
		u.t.Fatalf("%s %s at %s: got %d %s", method, path, u.other.Name, status, got)
	}
}

// wantEverythingUsed checks that no control was shown that has not been used, and that the browser's own console has noted no
// errors. At last it follows the link to the guide, which leaves the console.
func (u *consoleUser) wantEverythingUsed() {
	u.t.Helper()
	if unused := u.run("unusedControls()"); unused != "header: link to ../docs/" {
		u.t.Errorf("the console of %s shows controls that the test does not use:\n%s", u.node.Name, unused)
	}
	for _, text := range u.tab.Errors {
		u.t.Errorf("the browser notes an error: %s", text)
	}
	u.presses("Guide", "Publishing")
}
