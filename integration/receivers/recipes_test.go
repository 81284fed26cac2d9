//go:build ci

package receivers

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
)

const (
	javaScriptGuide = "../../cmd/pushd/docs/ai-stream.md"
	pythonGuide     = "../../cmd/pushd/docs/python-stream.md"
	plantedGuide    = "testdata/planted-recipes.md"
)

// What the pages show, as the field read of [page].
const (
	readOutput = `{ text: $("p"), status: $("output") }`
	readChat   = `{
		text: $("p").replace("(incomplete)", ""),
		status: $("[role=alert]") || $("i") && $("button") === "Ask" ? "failed" : $("p") && !$("i") ? "complete" : "streaming",
	}`
	readExample = `{ text: $("#output"), status: $("#progress").split(":")[0].toLowerCase() }`
	readSuffix  = `{ text: $("p").split("[")[0], status: { "end]": "complete", "failed]": "failed" }[$("p").split("[")[1]] }`
)

// startRecipes returns every recipe and example that shows a stream, and recipes with bugs.
func startRecipes(t *testing.T, g *gate, chromium *peer) []*display {
	h := &recipeHost{t: t, gate: g, chromium: chromium, python: pythonCommands(t, nil)}
	displays := slices.Concat(h.fastAPI(), h.planted(), h.javaScript(), h.example())
	h.awaitBackends()
	return displays
}

func (h *recipeHost) fastAPI() []*display {
	dir := h.unpack(pythonGuide)
	alone := h.uvicorn(dir, "app")
	behind := func(name, address string) *display {
		return &display{name: name, format: jsonLines, open: page{address, byQuery, "", readOutput}.openIn(h.chromium)}
	}
	return []*display{
		behind("FastAPI/alone", alone),
		behind("FastAPI/middleware", h.uvicorn(dir, "middleware")),
		behind("FastAPI/nginx", h.nginx(alone)),
	}
}

func (h *recipeHost) javaScript() []*display {
	dir := h.unpack(javaScriptGuide)
	harness.CopyFiles(h.t, "testdata", dir, "chat-server.mjs")
	routes := h.node(dir, "chat-server.mjs")
	chat := h.component(dir, `import { Chat } from "./chat.jsx"`, `<Chat id={id} savedMessages={[]} />`)
	chatBehind := func(name, address string) *display {
		site := page{h.serve(chat, newForwarder(address)), byQuery, "", readChat}
		return &display{name: name, format: uiMessages, plainOnly: true, openOnly: true, open: site.openIn(h.chromium)}
	}
	return []*display{
		{name: "answer.jsx", format: jsonLines, open: h.answer(dir)},
		{name: "read.mjs", format: plainText, open: func(v *viewer) { readLines(v, dir) }},
		chatBehind("chat.jsx/alone", routes),
		chatBehind("chat.jsx/nginx", h.nginx(routes)),
	}
}

func (h *recipeHost) example() []*display {
	dir := h.project()
	harness.WriteFile(h.t, filepath.Join(dir, "auth.key"), secret)
	err := os.CopyFS(filepath.Join(dir, "apps"), os.DirFS(filepath.Join(npm.ClientDir, "examples/apps")))
	if err != nil {
		h.t.Fatal(err)
	}
	address := h.node(dir, "apps/stream/server.mjs")
	h.awaitBackends()
	login, err := http.Post("http://"+address+"/login", "application/json", strings.NewReader(`{"user":"ann"}`))
	if err != nil {
		h.t.Fatal(err)
	}
	defer login.Body.Close()
	var session string
	err = json.NewDecoder(login.Body).Decode(&session)
	if err != nil {
		h.t.Fatal(err)
	}
	site := page{address, func(v *viewer) string { return "/#" + v.topic() }, "sessionStorage.session = " + quoted(session), readExample}
	return []*display{{name: "example", format: exampleLines, open: site.openIn(h.chromium)}}
}

func (h *recipeHost) planted() []*display {
	const foreign, premature = "is not the beginning of an attempt", "is shown as complete, but"
	dir := h.unpack(plantedGuide)
	backend := h.uvicorn(dir, "middleware")
	behind := func(name, address string, plants map[string]string) *display {
		return &display{name: name, format: plainText, plants: plants, open: page{address, byQuery, "", readSuffix}.openIn(h.chromium)}
	}
	return []*display{
		{
			name: "planted/answer.jsx", format: plainText, open: h.answer(dir),
			plants: map[string]string{beginningExpires: foreign, writerIsReplaced: foreign, writerFails: settled},
		},
		behind("planted/FastAPI/middleware", backend, map[string]string{beginningExpires: premature, writerFails: premature}),
		behind("planted/FastAPI/nginx", h.nginx(backend), map[string]string{nothingFails: caughtUp}),
	}
}

func byQuery(v *viewer) string { return "/?id=" + v.streamID() }

// answer returns the function open for the component Answer.
func (h *recipeHost) answer(dir string) func(*viewer) {
	script := h.component(dir, `import { Client } from "@pushd/client"; import { Answer } from "./answer.jsx"`,
		fmt.Sprintf(`<Answer client={new Client({ url: %s })} topic={"streams." + id} />`, h.urls()))
	return page{h.serve(script, http.NotFoundHandler()), byQuery, "", readOutput}.openIn(h.chromium)
}

// readLines runs the script that prints each status and text.
func readLines(v *viewer, dir string) {
	t := v.scenario.t
	lines, output := io.Pipe()
	p := &harness.Process{T: t, Name: "read.mjs", Cmd: exec.Command("node", filepath.Join(dir, "read.mjs"), v.topic()), Stderr: &harness.TailBuffer{}}
	p.Cmd.Stdout, p.Cmd.Stderr = output, p.Stderr
	go func() {
		for scanner := bufio.NewScanner(lines); scanner.Scan(); {
			status, text, _ := strings.Cut(scanner.Text(), ": ")
			v.take(cell.Report{View: &cell.View{Text: text, Status: status}})
		}
	}()
	t.Cleanup(func() {
		p.End()
		_ = output.Close()
	})
	p.Launch()
}
