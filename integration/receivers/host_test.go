//go:build ci

package receivers

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
)

// idleMiddleware is a module that adds one to the guide's application.
const idleMiddleware = `from app import app

@app.middleware("http")
async def nothing(request, call_next):
    return await call_next(request)
`

var guideFile = regexp.MustCompile("(?s)<!-- file: (\\S+) -->\n```\\w+\n(.*?)```")

// recipeHost runs recipes from the text of the guide, with nothing changed but the nodes' addresses. Methods that start a
// server return its address.
type recipeHost struct {
	t        *testing.T
	gate     *gate
	chromium *peer
	python   func(args ...string) *exec.Cmd
	backends []*harness.Process
}

// urls returns the nodes' URLs as a list in JavaScript and Python.
func (h *recipeHost) urls() string { return `["` + strings.Join(h.gate.urls, `", "`) + `"]` }

// project returns a directory that has the JavaScript client, React and the AI SDK.
func (h *recipeHost) project() string {
	root := h.t.TempDir()
	err := os.Symlink(filepath.Join(tool.NpmPackages(h.t, "../clients/testdata/frameworks"), "node_modules"), filepath.Join(root, "node_modules"))
	if err != nil {
		h.t.Fatal(err)
	}
	dir := filepath.Join(root, "project")
	npm.InstallClient(h.t, dir)
	return dir
}

// unpack returns a project with the files of a page of the guide.
func (h *recipeHost) unpack(guide string) string {
	dir := h.project()
	for _, block := range guideFile.FindAllStringSubmatch(harness.FileText(h.t, guide), -1) {
		harness.WriteFile(h.t, filepath.Join(dir, block[1]), strings.ReplaceAll(block[2], `"http://127.0.0.1:7340"`, h.urls()))
	}
	harness.WriteFile(h.t, filepath.Join(dir, "middleware.py"), idleMiddleware)
	return dir
}

// component returns a script that renders an element, which may use the parameter id of its page.
func (h *recipeHost) component(dir, imports, element string) string {
	harness.WriteFile(h.t, filepath.Join(dir, "main.jsx"), imports+`; import { createRoot } from "react-dom/client";
		const id = new URLSearchParams(location.search).get("id");
		createRoot(document.querySelector("main")).render(`+element+`);`)
	return harness.MustRunIn(h.t, dir, "../node_modules/.bin/esbuild", "main.jsx", "--bundle", "--minify", "--jsx=automatic", "--log-level=error")
}

// serve serves a page with a script, and its routes below /api/.
func (h *recipeHost) serve(script string, api http.Handler) string {
	routes := http.NewServeMux()
	routes.Handle("/api/", api)
	routes.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html><meta charset="utf-8"><main></main><script defer src="main.js"></script>`)
	})
	routes.HandleFunc("/main.js", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, script) })
	server := httptest.NewServer(routes)
	h.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (h *recipeHost) uvicorn(dir, module string) string {
	return h.launch("uvicorn", dir, func(port string) *exec.Cmd {
		return h.python("-m", "uvicorn", module+":app", "--port", port, "--no-access-log")
	})
}

func (h *recipeHost) node(dir, script string) string {
	return h.launch(script, dir, func(port string) *exec.Cmd {
		cmd := exec.Command("node", script)
		cmd.Env = append(os.Environ(), "PORT="+port, "PUSHD_SERVER="+strings.Join(h.gate.urls, ","))
		return cmd
	})
}

// launch starts a backend, and does not wait for it.
func (h *recipeHost) launch(name, dir string, command func(port string) *exec.Cmd) string {
	p := harness.NewNode(h.t, name)
	_, port, _ := strings.Cut(p.Client, ":")
	p.Cmd, p.Stderr, p.Refusals = command(port), &harness.TailBuffer{}, nil
	p.Cmd.Dir, p.Cmd.Stderr = dir, p.Stderr
	p.Launch()
	h.backends = append(h.backends, p)
	return p.Client
}

func (h *recipeHost) awaitBackends() {
	for _, p := range h.backends {
		p.WaitUpTo(harness.SlowWithin, "its page", func() error { return p.Check("/") })
	}
}

// nginx starts a proxy that has every default, so it buffers responses and requests them with HTTP/1.0.
func (h *recipeHost) nginx(backend string) string {
	p := harness.NewNode(h.t, "nginx")
	preamble, _, _ := strings.Cut(fmt.Sprintf(proxy.NginxConfig, p.Dir, p.Client, ""), "upstream")
	const server = `server { listen %s; location / { proxy_pass http://%s; } location = /readyz { return 200; } }}`
	return proxy.Serve(p, preamble+fmt.Sprintf(server, p.Client, backend), "-c").Client
}
