//go:build ci

package clients

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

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
