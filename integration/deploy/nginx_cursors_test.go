//go:build ci

package deploy

import (
	"encoding/json"
	"fmt"
	"io"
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
	"github.com/pushd/pushd/protocol/wire"
)

// behindNginx starts nginx with its default buffers in front of a node.
func behindNginx(t *testing.T, node *harness.Process) *harness.Process {
	dir, addr := t.TempDir(), harness.FreeAddr(t)
	file := filepath.Join(dir, "config")
	if err := os.WriteFile(file, fmt.Appendf(nil, proxy.NginxConfig, dir, addr, "server "+node.Client+";"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &harness.Process{T: t, Name: "nginx", Client: addr, Cmd: exec.Command("nginx", "-c", file), Stderr: &harness.TailBuffer{}}
	p.Cmd.Stderr = p.Stderr
	t.Cleanup(p.End)
	p.Launch()
	p.WaitReady()
	return p
}

func pageWithHeader(p *harness.Process, query string) (page wire.Page, header http.Header) {
	p.T.Helper()
	resp, err := harness.HTTPClient.Get(p.URL("/v1/events" + query))
	if err != nil {
		p.T.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK || json.Unmarshal(body, &page) != nil {
		p.T.Fatalf("got %s: %s", resp.Status, body)
	}
	return page, resp.Header
}

func TestPollsOfManyTopicsAreExactBehindNginx(t *testing.T) {
	t.Parallel()
	tool.Find(t, "nginx")
	proxy := behindNginx(t, harness.StartNode(t, "a", "--partitions", "64"))
	for _, width := range []int{3, 14, 30} {
		topics, batch := "&limit=10", ""
		for i := range protocol.MaxSelectors {
			topic := fmt.Sprintf("%0*d", width, i)
			batch += fmt.Sprintf(`{"topic":"t.%s","data":1}`+"\n"+`{"topic":"t.%[1]s","data":2}`+"\n", topic)
			if topics += "&topic=t." + topic; i == 0 && width == 30 {
				topics = "&limit=10&topic=*." + topic
			}
		}
		proxy.Change(http.MethodPost, "/v1/events", batch)
		page, header := pageWithHeader(proxy, "?after=-1"+topics)
		events := len(page.Events)
		for ; !page.UpToDate; events += len(page.Events) {
			next := "?after=" + page.Cursor + topics
			if events%20 == 0 {
				next, _, _ = strings.Cut(strings.TrimPrefix(header.Get("Link"), "<"), ">")
			}
			page, header = pageWithHeader(proxy, next)
		}
		if events != protocol.MaxSelectors || header.Get("Pushd-Cursor") != page.Cursor {
			t.Errorf("names of %d digits: got %d events and %v, want one event per topic and the cursor", width, events, header)
		}
		status, _, err := proxy.Do(t.Context(), http.MethodGet, "/v1/events?after="+page.Cursor+topics, "", "If-None-Match", header.Get("ETag"))
		if status != http.StatusNotModified {
			t.Errorf("names of %d digits: got %d, %v, want 304", width, status, err)
		}
	}
}
