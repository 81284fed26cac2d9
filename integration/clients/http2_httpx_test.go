//go:build ci

package clients

import (
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// getWithHTTPX prints one response. Its arguments are the authority's file, a URL and an Accept header.
const getWithHTTPX = `
import ssl, sys, httpx
authority, url, accept = sys.argv[1:]
with httpx.Client(http2=True, verify=ssl.create_default_context(cafile=authority), timeout=120, trust_env=False) as client:
    response = client.get(url, headers={"Accept": accept})
    print(response.http_version, response.status_code, response.text)
`

func TestADrainLosesNoResponseInHTTPX(t *testing.T) {
	t.Parallel()
	err := pythonCommand(t, "python3", "-c", "import h2, httpcore, httpx; assert int(httpcore.__version__[0]) >= 1").Run()
	if err != nil {
		tool.Missing(t, "httpx is not installed with h2 and httpcore 1 (make deps installs them)")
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
			client := pythonCommand(t, "python3", "-c", getWithHTTPX, authority, node.URL("/v1/events?topic=a&after=latest"+c.query), c.accept)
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
