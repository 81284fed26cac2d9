//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/internal/proxy"
)

const (
	firstReleaseWithStreams    = "6d734e00" // 0.5.0
	lastReleaseWithoutRestarts = "36c83552" // 0.11.0
)

// streamsProject is an sdkProject with the test vectors of streams.
func streamsProject(t *testing.T) string {
	t.Helper()
	dir := sdkProject(t)
	harness.CopyFiles(t, "../../protocol/wire/testdata", dir, "streams.json")
	return dir
}

func TestJavaScriptStreamsSurviveRestarts(t *testing.T) {
	dir, node := streamsProject(t), harness.StartNode(t, "n1")
	for _, script := range []string{"stream-readers", "stream-writers"} {
		t.Run(script, func(t *testing.T) {
			harness.MustRunIn(t, dir, "node", "--experimental-websocket", script+".mjs", node.URL(""))
		})
	}
}

func TestReleasedJavaScriptReadersNeverJoinTwoAttempts(t *testing.T) {
	dir := streamsProject(t)
	err := exec.Command("git", "cat-file", "-e", firstReleaseWithStreams).Run()
	if err != nil {
		t.Skipf("this checkout lacks the history back to %s: %v", firstReleaseWithStreams, err)
	}
	releases := slices.Concat(aged.Releases, []string{lastReleaseWithoutRestarts})
	releases = releases[slices.Index(releases, firstReleaseWithStreams) : slices.Index(releases, lastReleaseWithoutRestarts)+1]
	for _, release := range releases {
		harness.MustRunIn(t, "../..", "sh", "-ec", `git archive --prefix="$1/" "$1:protocol/js" | tar -x -C "$2"`, "sh", release, dir)
	}
	args := []string{"--experimental-websocket", "stream-releases.mjs", harness.StartNode(t, "n1").URL("")}
	harness.MustRunIn(t, dir, "node", append(args, releases...)...)
}

func TestANodeServesLiveStream(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	saveModules(t, node, dir, "pushd.js", "pushd-live-stream.js")
	got := harness.MustRunIn(t, dir, "node", "--input-type=module", "--eval", `import { Client } from "./pushd.js";
import { LiveStream } from "./pushd-live-stream.js";
const client = new Client({ url: process.argv[1] });
await client.publish("a", "restart", { type: "start" });
await client.publish("a", "whole");
await client.end("a", "complete");
new LiveStream(client, "a", { onChange: ({ status, text }) => console.log(status, text) });`, node.URL(""))
	if want := "complete whole\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// BenchmarkJavaScriptStreams reports the figures of testdata/stream-measure.mjs, beside the client in PUSHD_BASELINE_JS.
func BenchmarkJavaScriptStreams(b *testing.B) {
	if baselineClient == "" {
		b.Skip("needs PUSHD_BASELINE_JS")
	}
	node := startStreamsNode(b)
	client, err := filepath.Abs(npm.ClientDir)
	if err != nil {
		b.Fatal(err)
	}
	distant := "http://" + proxy.Delay(b, node.Client)
	for b.Loop() {
		out, err := harness.RunIn("testdata", "node", "--experimental-websocket", "stream-measure.mjs", node.URL(""), distant, client, baselineClient)
		if err != nil {
			b.Fatalf("%v\n%s", err, out)
		}
		reportFigures(b, out)
	}
}

// BenchmarkUseStream reports the figures of testdata/frameworks/measure-stream.js, with React's production build.
func BenchmarkUseStream(b *testing.B) {
	node := startStreamsNode(b)
	tab := browser.Start(b).OpenPage(b, serveBundle(b, frameworksProject(b, npm.ClientDir), "measure-stream.js", "--minify"))
	err := tab.WaitFor("ready")
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		for _, chunks := range []int{10000, 20000, 40000} {
			out, err := tab.Evaluate(fmt.Sprintf("page.measure(%q, %d)", node.URL(""), chunks))
			if err != nil {
				b.Fatal(err)
			}
			reportFigures(b, out)
		}
	}
}

// startStreamsNode starts a node that retains long streams.
func startStreamsNode(b *testing.B) *harness.Process {
	b.Helper()
	node := harness.StartNode(b, "n1")
	harness.MustRun(b, "policies", "set", "streams.**", "--max-events", "unlimited", "--server", node.URL(""))
	return node
}

// reportFigures reports a JSON object of values by unit.
func reportFigures(b *testing.B, text string) {
	b.Helper()
	var figures map[string]float64
	err := json.Unmarshal([]byte(text), &figures)
	if err != nil {
		b.Fatalf("%v: %s", err, text)
	}
	for unit, value := range figures {
		b.ReportMetric(value, unit)
	}
	b.ReportMetric(0, "ns/op")
}
