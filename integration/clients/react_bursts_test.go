//go:build ci

package clients

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
)

// baselineClient is the directory protocol/js of another release, if there is one to compare with.
var baselineClient = os.Getenv("PUSHD_BASELINE_JS")

func TestTheReactHooksTakeBursts(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project, node := frameworksProject(t, npm.ClientDir), harness.StartNode(t, "n1")
	for version, flags := range map[string][]string{"React 19": nil, "React 18": {"--alias:react=react-18", "--alias:react-dom=react-dom-18"}} {
		t.Run(version, func(t *testing.T) {
			tab := browser.Start(t).OpenPage(t, serveBundle(t, project, "bursts.js", flags...))
			wantPageShows(t, tab, "ready")
			for name := range strings.SplitSeq(evaluated(t, tab, "page.names()"), "\n") {
				t.Run(name, func(t *testing.T) {
					logged := evaluated(t, tab, fmt.Sprintf("page.check(%q, %q)", name, node.URL("")))
					if logged != "" {
						t.Errorf("got the errors %q, want none", logged)
					}
				})
			}
		})
	}
}

func TestAnApplicationsTestsOfTheHooksPassInVitest(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	for _, client := range slices.Compact([]string{npm.ClientDir, cmp.Or(baselineClient, npm.ClientDir)}) {
		harness.MustRunIn(t, frameworksProject(t, client), bin("vitest"), "run", "--no-cache", "--testTimeout=120000", "--hookTimeout=120000")
	}
}

// BenchmarkReactHooks reports the medians of the figures in testdata/frameworks/measure.js, with React's production build.
// This client and that in PUSHD_BASELINE_JS take turns.
func BenchmarkReactHooks(b *testing.B) {
	node, tabs := harness.StartNode(b, "n1"), map[string]*browser.DevTab{}
	for prefix, client := range map[string]string{"": npm.ClientDir, "baseline-": baselineClient} {
		if client == "" {
			continue
		}
		tabs[prefix] = browser.Start(b).OpenPage(b, serveBundle(b, frameworksProject(b, client), "measure.js", "--minify"))
		err := tabs[prefix].WaitFor("ready")
		if err != nil {
			b.Fatal(err)
		}
	}
	names, err := tabs[""].Evaluate("page.names()")
	if err != nil {
		b.Fatal(err)
	}
	samples := map[string][]float64{}
	for b.Loop() {
		for name := range strings.SplitSeq(names, "\n") {
			for prefix, tab := range tabs {
				samples[prefix+name] = append(samples[prefix+name], measureHooks(b, tab, name, node))
			}
		}
	}
	for unit, values := range samples {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
		b.Logf("%s: %.0f", unit, values)
	}
	b.ReportMetric(0, "ns/op")
}

func measureHooks(b *testing.B, tab *browser.DevTab, name string, node *harness.Process) float64 {
	b.Helper()
	err := tab.Call("Page.bringToFront", nil, nil)
	if err != nil {
		b.Fatal(err)
	}
	text, err := tab.Evaluate(fmt.Sprintf("page.measure(%q, %q)", name, node.URL("")))
	if err != nil {
		b.Fatal(err)
	}
	figure, err := strconv.ParseFloat(text, 64)
	if err != nil {
		b.Fatal(err)
	}
	return figure
}
