//go:build ci

package clients

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/internal/proxy"
)

// These samples do not exit or need an application around them, so the suite guide cannot run them.

// firstSample returns a page's first block of a language, changed to reach node over a distant network.
func firstSample(t *testing.T, page, language string, node *harness.Process) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("%s has no block of %s", page, language)
	}
	return strings.ReplaceAll(string(block[1]), "127.0.0.1:7340", proxy.Delay(t, node.Client))
}

func TestTheSampleOfTheJavaScriptPackageReceivesItsEvent(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.WriteFile(t, filepath.Join(dir, "sample.mjs"), firstSample(t, filepath.Join(npm.ClientDir, "README.md"), "js", node))
	for _, flag := range []string{"--experimental-websocket", "--no-experimental-websocket"} {
		cmd := exec.CommandContext(t.Context(), "node", flag, "sample.mjs")
		cmd.Dir = dir
		if got, want := firstLine(t, cmd), "chat.lobby hello"; got != want {
			t.Errorf("%s: got %q, want %q", flag, got, want)
		}
	}
}

func TestTheSampleOfThePythonPackageReceivesItsEvent(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	sample := firstSample(t, filepath.Join(harness.PythonDir, "README.md"), "python", harness.StartNode(t, "n1"))
	if got, want := firstLine(t, pythonCommand(t, "python3", "-u", "-c", sample)), "orders.eu 1 {'item': 'coffee'}"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheFirstSampleForReactListsEvents(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.WriteFile(t, filepath.Join(dir, "news.jsx"), firstSample(t, "../../cmd/pushd/docs/react.md", "js", node)+`
import { createRoot } from "react-dom/client";
createRoot(document.querySelector("main")).render(<News />);`)
	harness.WriteFile(t, filepath.Join(dir, "index.html"), `<!doctype html><meta charset="utf-8"><main></main><script src="news.js"></script>`)
	harness.MustRunIn(t, dir, "node_modules/.bin/esbuild", "news.jsx", "--bundle", "--jsx=automatic", "--outfile=news.js", "--log-level=error")
	site := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer site.Close()
	node.Store("news", "extra")
	wantPageShows(t, browser.Start(t).OpenPage(t, site.URL), "extra")
}
