package releases

import (
	"encoding/json"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// surfaceFile lists the names that users' programs depend on. Lines are added and never removed.
const surfaceFile = "../testdata/releases/surface.txt"

var growSurface = flag.Bool("grow-surface", false, "add this build's names to "+surfaceFile)

// TestTheSurfaceOnlyGrows reads the names from the reference pages, which other tests keep equal to the program.
func TestTheSurfaceOnlyGrows(t *testing.T) {
	current := slices.Concat(commandSurface(t), routeSurface(t),
		namesIn(t, "setting", "configuration.md", "`(--[a-z0-9-]+|PUSHD_[A-Z0-9_]+)`"),
		namesIn(t, "error", "errors.md", `(?m)^### (\w+)$`),
		namesIn(t, "close", "errors.md", `(?m)^\| (\d{4}) \|`))
	listed := listedSurface(t, current)
	for _, name := range harness.Without(listed, current) {
		if !strings.HasPrefix(name, "metric ") {
			t.Errorf("%s is gone, but released programs may use it", name)
		}
	}
	for _, name := range harness.Without(current, listed) {
		t.Errorf("%s is not in %s; run go test ./integration/releases -run Surface -grow-surface", name, surfaceFile)
	}
}

func TestTheSurfaceKeepsItsMetrics(t *testing.T) {
	t.Parallel()
	p := harness.StartNode(t, "n1", append([]string{"--pusher-app", "1:surface-key:7f3a9c41d2e8b6057f3a9c41d2e8b605"}, harness.OpenFlags...)...)
	r := harness.NewReceiver(t, nil)
	hook := p.Register(r, `"topics":["a"]`)
	p.EventSource("/v1/topics/a/events?presence=1&member=m")
	subscribers := harness.NewTally(t)
	subscribers.Follow([]*harness.Process{p}, 0, client.WebSocket, "a")
	p.Store("a", "0")
	subscribers.Want(map[string]int{"a": 1})
	r.Wait("a delivery", harness.AtLeast(1))
	r.Drained(p, hook.ID)
	harness.WantResponse(p, "GET", "/v1/topics/a/events?after=nonsense", 400, "") // pushd_refusals_total has no sample before

	// Every other metric has a sample from the start, or since one of the steps above.
	_, text := p.Ask("GET", "/metrics", "")
	current := metricSurface(text)
	for _, name := range harness.Without(listedSurface(t, current), current) {
		if strings.HasPrefix(name, "metric ") && !*growSurface {
			t.Errorf("%s is gone, but released programs may use it", name)
		}
	}
}

// listedSurface reads the list, after adding the current names if the flag asks for it.
func listedSurface(t *testing.T, current []string) []string {
	t.Helper()
	listed := strings.Split(strings.TrimSpace(harness.FileText(t, surfaceFile)), "\n")
	if *growSurface {
		listed = slices.Compact(slices.Sorted(slices.Values(append(listed, current...))))
		harness.WriteFile(t, surfaceFile, strings.Join(listed, "\n")+"\n")
	}
	return listed
}

func commandSurface(t *testing.T) (names []string) {
	t.Helper()
	for _, c := range harness.DocumentedCommands(t) {
		command := strings.TrimSpace("command pushctl " + c.Name)
		names = append(names, command)
		for _, aliases := range c.Flags {
			for _, alias := range aliases {
				names = append(names, command+" "+alias)
			}
		}
	}
	return names
}

func routeSurface(t *testing.T) (names []string) {
	t.Helper()
	var api struct {
		Paths map[string]map[string]struct {
			Alias string `json:"x-alias"`
		}
	}
	if err := json.Unmarshal([]byte(harness.FileText(t, "../../cmd/pushd/docs/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	for path, methods := range api.Paths {
		for method, operation := range methods {
			names = append(names, "route "+strings.ToUpper(method)+" "+path)
			if operation.Alias != "" {
				names = append(names, "route "+strings.ToUpper(method)+" "+operation.Alias)
			}
		}
	}
	return names
}

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (pushd_\w+ \w+)$`)
	metricSample = regexp.MustCompile(`(?m)^(pushd_\w+)\{(.*)\} `)
	metricLabel  = regexp.MustCompile(`(\w+)="`)
)

// metricSurface returns each metric with its type, and with each of its labels.
func metricSurface(text string) (names []string) {
	for _, m := range metricType.FindAllStringSubmatch(text, -1) {
		names = append(names, "metric "+m[1])
	}
	for _, m := range metricSample.FindAllStringSubmatch(text, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			names = append(names, "metric "+m[1]+" {"+label[1]+"}")
		}
	}
	return names
}

// namesIn returns what the group of a regular expression matches in a page of the guide.
func namesIn(t *testing.T, kind, page, expression string) (names []string) {
	t.Helper()
	for _, m := range regexp.MustCompile(expression).FindAllStringSubmatch(harness.FileText(t, "../../cmd/pushd/docs/"+page), -1) {
		names = append(names, kind+" "+m[1])
	}
	return names
}
