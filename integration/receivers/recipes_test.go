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
	k := &kitchen{t: t, gate: g, chromium: chromium, python: pythonCommands(t, nil)}
	displays := slices.Concat(k.fastAPI(), k.planted(), k.javaScript(), k.example())
	k.awaitBackends()
	return displays
}

func (k *kitchen) fastAPI() []*display {
	dir := k.unpack(pythonGuide)
	alone := k.uvicorn(dir, "app")
	behind := func(name, address string) *display {
		return &display{name: name, format: jsonLines, open: page{address, byQuery, "", readOutput}.openIn(k.chromium)}
	}
	return []*display{
		behind("FastAPI/alone", alone),
		behind("FastAPI/middleware", k.uvicorn(dir, "middleware")),
		behind("FastAPI/nginx", k.nginx(alone)),
	}
}

func (k *kitchen) javaScript() []*display {
	dir := k.unpack(javaScriptGuide)
	harness.CopyFiles(k.t, "testdata", dir, "chat-server.mjs")
	routes := k.node(dir, "chat-server.mjs")
	chat := k.component(dir, `import { Chat } from "./chat.jsx"`, `<Chat id={id} savedMessages={[]} />`)
	chatBehind := func(name, address string) *display {
		site := page{k.serve(chat, newForwarder(address)), byQuery, "", readChat}
		return &display{name: name, format: uiMessages, plainOnly: true, openOnly: true, open: site.openIn(k.chromium)}
	}
	return []*display{
		{name: "answer.jsx", format: jsonLines, open: k.answer(dir)},
		{name: "read.mjs", format: plainText, open: func(v *viewer) { readLines(v, dir) }},
		chatBehind("chat.jsx/alone", routes),
		chatBehind("chat.jsx/nginx", k.nginx(routes)),
	}
}

func (k *kitchen) example() []*display {
	dir := k.project()
	harness.WriteFile(k.t, filepath.Join(dir, "auth.key"), secret)
	err := os.CopyFS(filepath.Join(dir, "apps"), os.DirFS(filepath.Join(npm.ClientDir, "examples/apps")))
	if err != nil {
		k.t.Fatal(err)
	}
	address := k.node(dir, "apps/stream/server.mjs")
	k.awaitBackends()
	login, err := http.Post("http://"+address+"/login", "application/json", strings.NewReader(`{"user":"ann"}`))
	if err != nil {
		k.t.Fatal(err)
	}
	defer login.Body.Close()
	var session string
	err = json.NewDecoder(login.Body).Decode(&session)
	if err != nil {
		k.t.Fatal(err)
	}
	site := page{address, func(v *viewer) string { return "/#" + v.topic() }, "sessionStorage.session = " + quoted(session), readExample}
	return []*display{{name: "example", format: exampleLines, open: site.openIn(k.chromium)}}
}

func (k *kitchen) planted() []*display {
	const foreign, premature = "is not the beginning of an attempt", "is shown as complete, but"
	dir := k.unpack(plantedGuide)
	backend := k.uvicorn(dir, "middleware")
	behind := func(name, address string, plants map[string]string) *display {
		return &display{name: name, format: plainText, plants: plants, open: page{address, byQuery, "", readSuffix}.openIn(k.chromium)}
	}
	return []*display{
		{
			name: "planted/answer.jsx", format: plainText, open: k.answer(dir),
			plants: map[string]string{beginningExpires: foreign, writerIsReplaced: foreign, writerFails: settled},
		},
		behind("planted/FastAPI/middleware", backend, map[string]string{beginningExpires: premature, writerFails: premature}),
		behind("planted/FastAPI/nginx", k.nginx(backend), map[string]string{nothingFails: caughtUp}),
	}
}

func byQuery(v *viewer) string { return "/?id=" + v.streamID() }

// answer returns the function open for the component Answer.
func (k *kitchen) answer(dir string) func(*viewer) {
	script := k.component(dir, `import { Client } from "@pushd/client"; import { Answer } from "./answer.jsx"`,
		fmt.Sprintf(`<Answer client={new Client({ url: %s })} topic={"streams." + id} />`, k.urls()))
	return page{k.serve(script, http.NotFoundHandler()), byQuery, "", readOutput}.openIn(k.chromium)
}

// readLines runs the script that prints each status and text.
func readLines(v *viewer, dir string) {
	t := v.story.t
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
