//go:build ci

package guide

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

const mcpOrders = 5 // topics, in which all events have the same id

var mcpModes = []string{"poll", "push", "webhook"}

// installPackagesOf gives dir the client, and the packages of a project in testdata.
func installPackagesOf(t *testing.T, project, dir string) {
	t.Helper()
	npm.InstallClient(t, dir)
	modules, _ := filepath.Glob(filepath.Join(tool.NpmPackages(t, filepath.Join("testdata", project)), "node_modules", "*")) // the pattern is valid
	for _, module := range modules {
		err := os.Symlink(module, filepath.Join(dir, "node_modules", filepath.Base(module)))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// mcpSite is the guide's event type on an MCP server, with an agent in each delivery mode.
type mcpSite struct {
	*testing.T
	dir        string
	nodes      []*harness.Process
	serverArgs []string
	server     *exec.Cmd
	agents     string // the file with their output
}

func (s *mcpSite) run(output io.Writer, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), tool.Find(s, "node"), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, output, output
	err := cmd.Start()
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = cmd.Wait() })
	return cmd
}

func (s *mcpSite) startServer() {
	output := &harness.TailBuffer{}
	s.server = s.run(output, s.serverArgs...)
	s.nodes[0].Wait("the MCP server", func() error {
		if !strings.Contains(output.String(), "listening") {
			return fmt.Errorf("it has printed %q", output)
		}
		return nil
	})
}

func (s *mcpSite) killServer() {
	_ = s.server.Process.Kill()
	_ = s.server.Wait()
}

func startMCPSite(t *testing.T) *mcpSite {
	s := &mcpSite{T: t, dir: t.TempDir(), nodes: harness.StartCluster(t, 3), agents: filepath.Join(t.TempDir(), "agents")}
	installPackagesOf(t, "mcp", s.dir)
	harness.CopyFiles(t, "testdata/mcp", s.dir, "server.mjs", "agents.mjs")
	_, recipe, _ := strings.Cut(harness.FileText(t, "../../cmd/pushd/docs/mcp.md"), "<!-- file: orders.mjs -->\n```js\n")
	recipe, _, _ = strings.Cut(recipe, "```\n")
	harness.WriteFile(t, filepath.Join(s.dir, "orders.mjs"), recipe)

	server, receiver := harness.FreeAddr(t), harness.FreeAddr(t)
	_, serverPort, _ := net.SplitHostPort(server)
	_, receiverPort, _ := net.SplitHostPort(receiver)
	s.serverArgs = []string{"server.mjs", serverPort, "http://" + receiver, s.nodes[2].URL(""), s.nodes[1].URL(""), s.nodes[0].URL("")}
	s.startServer()
	output, err := os.Create(s.agents)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	s.run(output, "agents.mjs", "http://"+server+"/mcp", receiverPort)
	s.await("subscribed", 1)
	return s
}

// lines returns the rest of the agents' lines that begin with a text.
func (s *mcpSite) lines(prefix string) (list []string) {
	for line := range strings.Lines(harness.FileText(s.T, s.agents)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			list = append(list, strings.TrimSpace(rest))
		}
	}
	return list
}

// await waits until each agent has printed so many lines of a kind.
func (s *mcpSite) await(kind string, count int) {
	s.Helper()
	for _, mode := range mcpModes {
		s.nodes[0].WaitUpTo(harness.SlowWithin, mode+" "+kind, func() error {
			if got := len(s.lines(mode + " " + kind)); got < count {
				return fmt.Errorf("got %d of %d lines; the agents have printed %.2000s", got, count, harness.FileText(s.T, s.agents))
			}
			return nil
		})
	}
}

// publish stores the steps from one number to before another in each order, and returns their ids for agents.
func (s *mcpSite) publish(from, to int) (ids []string) {
	for step := from; step < to; step++ {
		for order := range mcpOrders {
			topic := fmt.Sprint("t.acme.orders.", order)
			stored := s.nodes[0].Store(topic, `{"status":"x"}`, "Content-Type", "application/json", "Pushd-Event-Id", "1",
				"Ce-Specversion", "1.0", "Ce-Type", "changed", "Ce-Id", "1", "Ce-Source", fmt.Sprint("/step/", step))
			ids = append(ids, fmt.Sprintf("%s/%d/%d", topic, stored.Epoch, stored.Offset))
		}
	}
	return ids
}

// wantEvents checks that each agent got these events once, and in order per topic unless by webhooks.
func (s *mcpSite) wantEvents(ids []string) {
	s.Helper()
	s.await("event", len(ids))
	for _, mode := range mcpModes {
		order := func(a, b string) int { return strings.Compare(filepath.Dir(a), filepath.Dir(b)) }
		if mode == "webhook" {
			order = strings.Compare
		}
		got := slices.SortedStableFunc(slices.Values(s.lines(mode+" event")), order)
		if want := slices.SortedStableFunc(slices.Values(ids), order); !slices.Equal(got, want) {
			s.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}

func TestAgentsGetEveryEventOverMCPThroughKillsOrAGap(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	s := startMCPSite(t)
	if got := s.lines("bad cursor:"); !slices.Equal(got, []string{"invalidParams"}) {
		t.Errorf("a bad cursor: got %q, want invalidParams", got)
	}
	s.nodes[0].Store("t.other.orders.1", `{"status":"x"}`, "Content-Type", "application/json")
	ids := s.publish(0, 20)
	s.killServer()
	s.nodes[2].Kill()
	ids = append(ids, s.publish(20, 40)...)
	s.startServer()
	ids = append(ids, s.publish(40, 60)...)
	s.wantEvents(ids)
	for _, mode := range mcpModes {
		if gaps := s.lines(mode + " gap"); len(gaps) > 0 {
			t.Errorf("%s: got %d gaps, although nothing was removed", mode, len(gaps))
		}
	}

	s.killServer()
	s.publish(60, 68)
	ids = append(ids, s.publish(68, 72)...)
	s.nodes[0].Put("/v1/policies/t.acme.**", `{"max_events":4}`)
	for _, node := range s.nodes[:2] {
		node.WaitFor("retention", func() bool { return len(node.Page("topic=t.acme.**&after=earliest").Events) == 4*mcpOrders })
	}
	s.startServer()
	s.wantEvents(ids)
	s.await("gap", 1)
}
