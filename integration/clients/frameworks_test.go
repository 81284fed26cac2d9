//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

const frameworksDir = "testdata/frameworks"

// frameworksProject returns a copy of testdata/frameworks that has its packages, and the client in clientDir.
func frameworksProject(t testing.TB, clientDir string) string {
	t.Helper()
	root := t.TempDir()
	err := os.Symlink(filepath.Join(tool.NpmPackages(t, frameworksDir), "node_modules"), filepath.Join(root, "node_modules"))
	if err != nil {
		t.Fatal(err)
	}
	project := filepath.Join(root, "project")
	for target, source := range map[string]string{project: frameworksDir, filepath.Join(project, "node_modules", "@pushd", "client"): clientDir} {
		err := os.CopyFS(target, os.DirFS(source))
		if err != nil {
			t.Fatal(err)
		}
	}
	return project
}

// serveBundle returns the URL of a page that says "ready", and has the exports of a module as the global page.
func serveBundle(t testing.TB, project, module string, esbuildFlags ...string) string {
	t.Helper()
	dir := t.TempDir()
	flags := []string{module, "--bundle", "--global-name=page", "--log-level=error", "--outfile=" + filepath.Join(dir, "page.js")}
	out, err := harness.RunIn(project, bin("esbuild"), append(flags, esbuildFlags...)...)
	if err != nil {
		t.Fatalf("esbuild: %v\n%s", err, out)
	}
	err = os.WriteFile(filepath.Join(dir, "index.html"), []byte(`<!doctype html><meta charset="utf-8"><body><script src="page.js"></script>ready`), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	site := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(site.Close)
	return site.URL
}

// htmx's SSE extension always asks for credentials.
func TestHtmxOnAListedOriginReceivesEventsFromANodeWithoutKeys(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	dir := t.TempDir()
	modules := filepath.Join(tool.NpmPackages(t, frameworksDir), "node_modules")
	harness.CopyFiles(t, filepath.Join(modules, "htmx.org", "dist"), dir, "htmx.js")
	harness.CopyFiles(t, filepath.Join(modules, "htmx-ext-sse"), dir, "sse.js")
	site := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer site.Close()
	node := harness.StartNode(t, "n1", "--allow-origin", site.URL)
	harness.WriteFile(t, filepath.Join(dir, "index.html"), fmt.Sprintf(`<!doctype html><meta charset="utf-8">
<script src="htmx.js"></script><script src="sse.js"></script>
<div hx-ext="sse" sse-connect="%s" sse-swap="message"></div>`, node.URL("/v1/topics/news/events?after=earliest")))
	node.Store("news", "extra")
	tab := browser.Start(t).OpenPage(t, site.URL)
	wantPageShows(t, tab, "extra")

	evaluated(t, tab, fmt.Sprintf(`import(%q).then(({ Client }) =>
  new Client({ url: %q, credentials: "include" }).publish("news", "with credentials", { type: "message" }))`, node.URL("/pushd.js"), node.URL("")))
	wantPageShows(t, tab, "with credentials")
}
