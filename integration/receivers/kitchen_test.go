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

// kitchen runs recipes from the text of the guide, with nothing changed but the nodes' addresses. Methods that start a
// server return its address.
type kitchen struct {
	t        *testing.T
	gate     *gate
	chromium *peer
	python   func(args ...string) *exec.Cmd
	backends []*harness.Process
}

// urls returns the nodes' URLs as a list in JavaScript and Python.
func (k *kitchen) urls() string { return `["` + strings.Join(k.gate.urls, `", "`) + `"]` }

// project returns a directory that has the JavaScript client, React and the AI SDK.
func (k *kitchen) project() string {
	root := k.t.TempDir()
	err := os.Symlink(filepath.Join(tool.NpmPackages(k.t, "../clients/testdata/frameworks"), "node_modules"), filepath.Join(root, "node_modules"))
	if err != nil {
		k.t.Fatal(err)
	}
	dir := filepath.Join(root, "project")
	npm.InstallClient(k.t, dir)
	return dir
}

// unpack returns a project with the files of a page of the guide.
func (k *kitchen) unpack(guide string) string {
	dir := k.project()
	for _, block := range guideFile.FindAllStringSubmatch(harness.FileText(k.t, guide), -1) {
		harness.WriteFile(k.t, filepath.Join(dir, block[1]), strings.ReplaceAll(block[2], `"http://127.0.0.1:7340"`, k.urls()))
	}
	harness.WriteFile(k.t, filepath.Join(dir, "middleware.py"), idleMiddleware)
	return dir
}

// component returns a script that renders an element, which may use the parameter id of its page.
func (k *kitchen) component(dir, imports, element string) string {
	harness.WriteFile(k.t, filepath.Join(dir, "main.jsx"), imports+`; import { createRoot } from "react-dom/client";
		const id = new URLSearchParams(location.search).get("id");
		createRoot(document.querySelector("main")).render(`+element+`);`)
	return harness.MustRunIn(k.t, dir, "../node_modules/.bin/esbuild", "main.jsx", "--bundle", "--minify", "--jsx=automatic", "--log-level=error")
}

// serve serves a page with a script, and its routes below /api/.
func (k *kitchen) serve(script string, api http.Handler) string {
	routes := http.NewServeMux()
	routes.Handle("/api/", api)
	routes.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<!doctype html><meta charset="utf-8"><main></main><script defer src="main.js"></script>`)
	})
	routes.HandleFunc("/main.js", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, script) })
	server := httptest.NewServer(routes)
	k.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (k *kitchen) uvicorn(dir, module string) string {
	return k.launch("uvicorn", dir, func(port string) *exec.Cmd {
		return k.python("-m", "uvicorn", module+":app", "--port", port, "--no-access-log")
	})
}

func (k *kitchen) node(dir, script string) string {
	return k.launch(script, dir, func(port string) *exec.Cmd {
		cmd := exec.Command("node", script)
		cmd.Env = append(os.Environ(), "PORT="+port, "PUSHD_SERVER="+strings.Join(k.gate.urls, ","))
		return cmd
	})
}

// launch starts a backend, and does not wait for it.
func (k *kitchen) launch(name, dir string, command func(port string) *exec.Cmd) string {
	p := harness.NewNode(k.t, name)
	_, port, _ := strings.Cut(p.Client, ":")
	p.Cmd, p.Stderr, p.Refusals = command(port), &harness.TailBuffer{}, nil
	p.Cmd.Dir, p.Cmd.Stderr = dir, p.Stderr
	p.Launch()
	k.backends = append(k.backends, p)
	return p.Client
}

func (k *kitchen) awaitBackends() {
	for _, p := range k.backends {
		p.WaitUpTo(harness.SlowWithin, "its page", func() error { return p.Check("/") })
	}
}

// nginx starts a proxy that has every default, so it buffers responses and requests them with HTTP/1.0.
func (k *kitchen) nginx(backend string) string {
	p := harness.NewNode(k.t, "nginx")
	preamble, _, _ := strings.Cut(fmt.Sprintf(proxy.NginxConfig, p.Dir, p.Client, ""), "upstream")
	const server = `server { listen %s; location / { proxy_pass http://%s; } location = /readyz { return 200; } }}`
	return proxy.Serve(p, preamble+fmt.Sprintf(server, p.Client, backend), "-c").Client
}
