//go:build ci

package clients

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
)

// boardMatches is true if the page shows exactly the backend's cards, which equalsBackend has read.
const boardMatches = `!all("[aria-busy=true]").length && all("#board ul").map((list) => [...list.children].map((li) => li.firstChild.textContent + " by " + li.children[1].textContent).sort()).join("|") === sessionStorage.wanted`

// countSockets makes a page record its WebSockets.
const countSockets = `window.sockets = []; window.WebSocket = class extends WebSocket { constructor(...how) { super(...how); sockets.push(this); } };`

// TestTheReactBoardEqualsItsBackend runs the board from the npm tarball. The hooks and the AI SDK's streams share its cluster.
func TestTheReactBoardEqualsItsBackend(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	app, project := startBoard(t)
	ann, bob, third := app.openBoard("ann"), app.openBoard("bob"), app.openBoard("ann")
	tabs := []boardPage{ann, bob, third}
	agree := func(after string) {
		t.Helper()
		t.Log("after", after)
		for _, p := range tabs {
			p.equalsBackend()
		}
	}

	ann.savesOptimistically(bob)
	agree("optimistic updates")

	writes := `Promise.all([...Array(%d).keys()].map((i) => call("/save", { id: crypto.randomUUID(), title: "%s " + i, column: i %% 3 })))`
	ann.eval(`window.busy = true, void (async () => { for (let i = 0; busy; i++) await call("/save", { id: "0".repeat(36), title: "Edit " + i, column: i % 3 }); busy = null; })()`)
	bob.reload("Edit")
	third.reload("Edit")
	ann.eval(`busy = false`)
	ann.until(`busy === null`)
	agree("reloads during writes")

	for _, missed := range []int{3, 25} { // the topic retains 20
		bob.eval(`performance.clearResourceTimings()`)
		bob.offline(true)
		bob.shows("Reconnecting")
		ann.eval(fmt.Sprintf(writes, missed, fmt.Sprint("Task ", missed, " /")))
		bob.offline(false)
		bob.shows(fmt.Sprint("Task ", missed, " / ", missed-1))
		bob.want(`performance.getEntriesByName(location.origin + "/cards").length`, fmt.Sprint(missed/20))
		agree(fmt.Sprint("missing ", missed, " events"))
	}

	third.click("carla")
	ann.until(`texts("#members .badge").sort().join() === "Ann,Bob,Carla"`)
	third.until(`$("board")`)
	third.click("Finish")
	third.pointsFor(ann, "Carla")
	agree("a change of user")
	ann.screenshot("board")
	ann.screenshotAt("board-phone", 390)

	stream := app.startAIStream(project)
	app.leadFromFirstNode("streams.failover")
	app.crashNode("board.cards")
	bob.add("After the crash")
	ann.shows("After the crash")
	bob.pointsFor(third, "Bob")
	agree("a killed node")
	stream()
	ann.outlastsTheRateLimit()
	ann.runsTheHooks(project, app.adminToken())
}

// startBoard checks the board's types and starts it, in a project that has installed the tarball.
func startBoard(t *testing.T) (app *exampleApp, project string) {
	project = npm.Project(t)
	apps := filepath.Join(project, "apps")
	if err := os.CopyFS(apps, os.DirFS(appsDir)); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, "testdata", project, "hooks.mjs", "hooks-server.mjs", "ai-stream.mjs")
	harness.MustRunIn(t, project, bin("tsc"), "--project", "apps/board")
	return startExampleAppIn(t, apps, "board"), project
}

// boardPage is a tab with the board.
type boardPage struct{ appPage }

func (a *exampleApp) openBoard(user string) boardPage {
	p := boardPage{a.visit("")}
	p.shows("Demo login")
	p.devTools("Page.enable", nil)
	p.devTools("Network.enable", nil)
	p.devTools("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": countSockets})
	p.reload("Demo login")
	p.click(user)
	p.shows("To do")
	return p
}

func (p boardPage) devTools(method string, params map[string]any) {
	p.t.Helper()
	if err := p.tab.Call(method, params, nil); err != nil {
		p.t.Fatal(err)
	}
}

func (p boardPage) offline(on bool) {
	p.devTools("Network.emulateNetworkConditions", map[string]any{"offline": on, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1})
}

func (p boardPage) add(title string) {
	p.fill("title", title)
	p.click("Add")
}

// savesOptimistically adds a card, which is shown before the backend has it. The other tab moves it, and has its own card refused.
func (p boardPage) savesOptimistically(other boardPage) {
	p.eval(`window.realFetch = fetch, window.fetch = (to, init) => (to === "/save" ? new Promise((go) => { window.go = () => go(realFetch(to, init)); }) : realFetch(to, init))`)
	p.add(appMarkup)
	p.until(`texts("[aria-busy=true] span").length === 1`)
	p.eval(`window.fetch = realFetch, go()`)
	other.shows(appMarkup)
	other.click("Start")
	other.add(" ")
	other.shows("a title has 1 to 100 characters")
}

// outlastsTheRateLimit sets a status too often. The last one must still arrive.
func (p boardPage) outlastsTheRateLimit() {
	p.eval(`window.limited = (await direct(await call("/token"))).subscribe("board.room", {
		presence: {}, onError() {}, onState: (state) => state === "open" && Array.from({ length: 150 }, (_, i) => limited.setStatus(i + 1)),
		onPresence: ({ updated = [] }) => updated.forEach((member) => window.lastStatus = member.status) })`)
	p.until(`window.lastStatus === 150`) // although the token allows 100 per second
}

func (p boardPage) runsTheHooks(project, admin string) {
	harness.MustRunIn(p.t, project, "node", "hooks-server.mjs")
	script := harness.MustRunIn(p.t, project, bin("esbuild"), "hooks.mjs", "--bundle", "--global-name=hooks", "--log-level=error")
	p.want(fmt.Sprintf(`new Function(%q)().check((await call("/nodes")).slice(1), %q)`, script+"return hooks", admin), "ok")
}

// pointsFor moves the pointer until another tab shows it with a name.
func (p boardPage) pointsFor(other boardPage, name string) {
	p.t.Helper()
	p.eval(`window.moving = setInterval(() => $("board")?.dispatchEvent(new PointerEvent("pointermove", { bubbles: true, clientX: innerWidth / 2, clientY: 320 })), 50)`)
	other.until(fmt.Sprintf(`texts(".pointer").includes(%q)`, name))
	p.eval(`clearInterval(moving)`)
}

// equalsBackend waits until the page shows the backend's cards, and holds one WebSocket.
func (p boardPage) equalsBackend() {
	p.t.Helper()
	p.until(`$("board") && !all("[aria-busy=true]").length`)
	p.eval(`call("/cards").then((cards) => sessionStorage.wanted = [0, 1, 2].map((n) => Object.values(cards).filter((c) => c.column === n).map((c) => c.title + " by " + c.editor).sort()).join("|"))`)
	p.until(boardMatches)
	p.until(`!all("[role=status]").length && sockets.filter((s) => s.readyState < 2).map((s) => s.readyState).join() === "1"`)
}

// startAIStream runs ai-stream.mjs up to the middle of the stream "failover". finish lets it continue, and waits for its result.
func (a *exampleApp) startAIStream(project string) (finish func()) {
	var out harness.TailBuffer
	cmd := exec.CommandContext(a.test.Context(), "node", "ai-stream.mjs", a.adminToken(),
		a.logged(`Node 1: (\S+)`)+","+a.logged(`Node 2: (\S+)`)+","+a.logged(`Node 3: (\S+)`))
	cmd.Dir, cmd.Stdout, cmd.Stderr = project, &out, &out
	input, err := cmd.StdinPipe()
	if err != nil {
		a.T.Fatal(err)
	}
	script := &harness.Process{T: a.T, Name: "ai-stream.mjs", Cmd: cmd, Stderr: &out}
	script.Launch()
	said := func(text string) {
		script.Wait(text, func() error {
			if !strings.Contains(out.String(), text) {
				return io.EOF
			}
			return nil
		})
	}
	said("streaming")
	return func() {
		_ = input.Close()
		<-script.Exited
		if got := out.String(); got != "streaming\nok\n" {
			a.T.Errorf("ai-stream.mjs: got %s, want ok", got)
		}
	}
}
