//go:build ci

package clients

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	appsDir = npm.ClientDir + "/examples/apps"

	// appMarkup disappears from a page's text if the page parses it as HTML.
	appMarkup = "<b>zoë</b> &amp; <i>co</i>"
)

// exampleApp is an example application with the three nodes that its start command runs.
type exampleApp struct {
	*harness.Process
	test    *testing.T
	browser *browser.Browser
	scratch string // its TMPDIR
}

func startExampleApp(t *testing.T, name string) *exampleApp {
	t.Parallel()
	return startExampleAppIn(t, appsDir, name)
}

func startExampleAppIn(t *testing.T, apps, name string) *exampleApp {
	a := &exampleApp{test: t, browser: browser.Start(t), Process: &harness.Process{T: t, Name: name, Client: harness.FreeAddr(t), Stderr: &harness.TailBuffer{}}}
	_, port, _ := strings.Cut(a.Client, ":")
	a.scratch = t.TempDir()
	a.Cmd = exec.Command(tool.Find(t, "node"), apps+"/start.mjs", name, "--port", port, "--port-offset", strconv.Itoa(harness.FreeOffset(t)))
	a.Cmd.Env = append(os.Environ(), "TMPDIR="+a.scratch)
	a.Cmd.Stdout, a.Cmd.Stderr = a.Stderr, a.Stderr
	a.Launch()
	t.Cleanup(func() {
		a.Stop() // also waits for the children, which share its output
		if left, err := os.ReadDir(a.scratch); err != nil || len(left) > 0 {
			t.Errorf("got %v (%v) after the exit, want no temporary files", left, err)
		}
		if strings.Contains(a.Stderr.String(), "Warning:") {
			t.Error("got a warning from Node, want none")
		}
		a.End()
	})
	a.WaitUpTo(harness.SlowWithin, "its URL", func() error { // it starts three nodes, and perhaps a database
		if !strings.Contains(a.Stderr.String(), "Open http") {
			return errors.New("not in the output")
		}
		return nil
	})
	return a
}

// logged waits for output that matches, and returns the first group.
func (a *exampleApp) logged(pattern string) string {
	a.T.Helper()
	var match []string
	want := regexp.MustCompile(pattern)
	a.Wait(pattern, func() error {
		if match = want.FindStringSubmatch(a.Stderr.String()); match == nil {
			return errors.New("not in the output")
		}
		return nil
	})
	return match[1]
}

// adminToken is the token that the start command prints for the console.
func (a *exampleApp) adminToken() string { return a.logged(`Console: \S+ \(sign in with: (\S+)\)`) }

// leadFromFirstNode transfers a topic's partition to the first node.
func (a *exampleApp) leadFromFirstNode(topic string) {
	token, _ := filepath.Glob(filepath.Join(a.scratch, "*", "status.token")) // the pattern is valid
	text, err := os.ReadFile(cmp.Or(token...))
	if err != nil {
		a.T.Fatal(err)
	}
	node := &harness.Process{T: a.T, Name: "n1", Client: a.logged(`Node 1: http://(\S+)`), Token: string(text)}
	a.Wait("n1 to lead "+topic, func() error {
		status, err := node.Status()
		for _, part := range status.Partitions {
			if uint64(part.ID) == wire.TopicHash(topic)%uint64(len(status.Partitions)) && part.Leader != node.Name {
				_, response := node.Ask(http.MethodPost, fmt.Sprintf("/v1/cluster/partitions/%d/transfer", part.ID), `{"to":"n1"}`)
				err = fmt.Errorf("%q leads partition %d: %s", part.Leader, part.ID, response)
			}
		}
		return err
	})
}

// crashNode kills the node to which the pages and the backend connect, while it leads a topic.
func (a *exampleApp) crashNode(topic string) {
	a.leadFromFirstNode(topic)
	pid, err := strconv.Atoi(a.logged(`Node 1: .* kill -9 (\d+)`))
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		a.T.Fatal(err)
	}
}

// appPage is a tab with an example application. A failed step ends the test.
type appPage struct {
	t   *testing.T
	tab *browser.DevTab
}

// visit opens a tab, and signs in unless user is empty.
func (a *exampleApp) visit(user string) appPage {
	a.T.Helper()
	p := appPage{a.test, a.browser.OpenPage(a.test, a.URL("/"))}
	p.t.Cleanup(func() {
		if len(p.tab.Errors) > 0 {
			p.t.Errorf("got errors in the page of %q: %v", user, p.tab.Errors)
		}
	})
	if user != "" {
		p.shows("Demo login")
		p.click(user)
		p.until(`$("form").onsubmit`)
	}
	return p
}

// appScope is what the expressions of a test can use. direct is a client with the page's permissions.
const appScope = `
	const $ = (id) => document.getElementById(id);
	const all = (selector) => [...document.querySelectorAll(selector)];
	const texts = (selector) => all(selector).map((element) => element.textContent);
	const call = async (...args) => (await import("/shared/ui.js")).call(...args);
	const direct = async (token) => new (await import("/pushd.js")).Client({ url: (await call("/nodes"))[1], token });
	const outcome = (promise) => promise.then(() => "allowed", (error) => error.code ?? error.message);`

func (p appPage) eval(expression string) string {
	p.t.Helper()
	got, err := p.tab.Evaluate(`(async () => {` + appScope + ` return String(await (` + expression + `)); })()`)
	if err != nil {
		p.t.Fatalf("%.300s: %v", expression, err)
	}
	return got
}

func (p appPage) want(expression, want string) {
	p.t.Helper()
	if got := p.eval(expression); got != want {
		p.t.Fatalf("%.300s: got %.3000q, want %.3000q", expression, got, want)
	}
}

// until waits for a condition, also across a reload. It polls, because a check per mutation would force a layout per event.
func (p appPage) until(condition string) {
	p.t.Helper()
	script := `new Promise((done) => {` + appScope + `
		const finish = (result) => { clearInterval(poll); clearTimeout(timer); done(result); };
		const poll = setInterval(() => (` + condition + `) && finish(""), 100);
		const timer = setTimeout(() => finish("the page shows " + document.body.innerText), 90000);
	})`
	got, err := p.tab.Evaluate(script)
	for err != nil && appNavigation.MatchString(err.Error()) {
		got, err = p.tab.Evaluate(script)
	}
	if err != nil || got != "" {
		p.t.Fatalf("waiting for %.300s: %.3000q (%v)", condition, got, err)
	}
}

var appNavigation = regexp.MustCompile("context was destroyed|target navigated")

func (p appPage) shows(text string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`document.body?.innerText.replace(/\s+/g, " ").includes(%q)`, text))
}

// click presses the first enabled button with the label, once there is one.
func (p appPage) click(label string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`all("button:enabled").some((b) => b.textContent === %q && !b.click())`, label))
}

func (p appPage) fill(id, value string) {
	p.t.Helper()
	p.eval(fmt.Sprintf(`$(%[1]q).value = %q, ["input", "change"].map((type) => $(%[1]q).dispatchEvent(new Event(type)))`, id, value))
}

// reload blanks the old document first, so that it cannot satisfy the wait.
func (p appPage) reload(untilShown string) {
	p.t.Helper()
	p.eval(`document.body.style.visibility = "hidden"`)
	if err := p.tab.Call("Page.reload", nil, nil); err != nil {
		p.t.Fatal(err)
	}
	p.shows(untilShown)
}

// screenshot saves a picture if PUSHD_SCREENSHOTS names a directory.
func (p appPage) screenshot(name string) { p.screenshotAt(name, 1100) }

func (p appPage) screenshotAt(name string, width int) {
	dir := os.Getenv("PUSHD_SCREENSHOTS")
	if dir == "" {
		return
	}
	var picture struct{ Data []byte }
	if err := cmp.Or(
		p.tab.Call("Page.bringToFront", nil, nil),
		p.tab.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 700, "deviceScaleFactor": 1, "mobile": false}, nil),
		p.tab.Call("Page.captureScreenshot", nil, &picture),
	); err != nil {
		p.t.Fatal(err)
	}
	harness.WriteFile(p.t, filepath.Join(dir, name+".png"), string(picture.Data))
}
