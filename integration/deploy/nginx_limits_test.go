//go:build ci

package deploy

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
)

func TestTheGeneratedNginxFileForwardsALongListOfTopics(t *testing.T) {
	t.Parallel()
	nginx, dir, addr := tool.Find(t, "nginx"), t.TempDir(), harness.FreeAddr(t)
	site := harness.Printed(t, "generate", "nginx", "--nodes", harness.StartNode(t, "a").Client, "--listen", addr)
	for _, name := range []string{"worker_connections", "worker_rlimit_nofile"} {
		if !strings.Contains(site, name) {
			t.Errorf("the file does not mention %s", name)
		}
	}
	preamble, _, _ := strings.Cut(fmt.Sprintf(proxy.NginxConfig, dir, addr, ""), "upstream")
	file := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(file, []byte(preamble+site+"\n}"), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy := &harness.Process{T: t, Name: "nginx", Client: addr, Cmd: exec.Command(nginx, "-c", file), Stderr: &harness.TailBuffer{}}
	proxy.Cmd.Stderr = proxy.Stderr
	t.Cleanup(proxy.End)
	proxy.Launch()
	proxy.WaitReady()
	var topics []string
	for i := range protocol.MaxSelectors {
		topics = append(topics, fmt.Sprintf("topic=t.%070d", i))
	}
	if status, _, err := proxy.Do(t.Context(), http.MethodGet, "/v1/events?"+strings.Join(topics, "&"), ""); status != http.StatusOK {
		t.Errorf("got %d, %v, want 200", status, err)
	}
}
