//go:build ci

package clients

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

func TestADrainLosesNoResponseInHTTPX(t *testing.T) {
	t.Parallel()
	python := tool.Find(t, "/usr/bin/python3")
	err := exec.Command(python, "-c", "import httpx, h2").Run()
	if err != nil {
		tool.Missing(t, "python3-httpx or python3-h2 is not installed (make deps installs them)")
	}
	for name, c := range map[string]struct{ query, accept, want string }{
		"a long poll": {"&wait=55s", "application/json", `"cursor"`},
		"a stream":    {"", "text/event-stream", "pushd.drain"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := harness.NewNode(t, "n1", "--partitions", "1")
			authority := harness.UseTLS(t, node)
			node.Serve()
			var out strings.Builder
			client := exec.CommandContext(t.Context(), python, "testdata/httpx_drain.py", authority, node.URL("/v1/events?topic=a&after=latest"+c.query), c.accept)
			client.Stdout, client.Stderr = &out, &out
			err := client.Start()
			if err != nil {
				t.Fatal(err)
			}
			node.WaitFor("a subscriber", func() bool { return node.HasMetric("pushd_readers 1") })
			node.Stop()
			err = client.Wait()
			if got := out.String(); err != nil || !strings.HasPrefix(got, "HTTP/2 200") || !strings.Contains(got, c.want) {
				t.Errorf("got %v and %s, want 200 over HTTP/2 with %s", err, got, c.want)
			}
		})
	}
}
