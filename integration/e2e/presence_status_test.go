package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func TestThreeNodesReportStatusesAndTheirMemoryBudgets(t *testing.T) {
	t.Parallel()
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	token := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "ann", "--info", `"Ann"`, "--cap", "**=sub,pres", "--cap", "$cluster=admin", "--cap", "$metrics=admin")
	nodes := harness.NewNodes(t, 3, "--auth-hs256-key-file", secrets, "--max-client-memory", "64MiB")
	for _, p := range nodes {
		p.Token = token
		p.Serve()
	}
	for i, via := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll} {
		changeStatus(t, nodes[i], nodes[(i+1)%3], via)
	}
	if text, err := nodes[0].Get("/metrics"); !strings.Contains(string(text), "\npushd_client_memory_limit_bytes 6") {
		t.Errorf("got no limit in the metrics (%v)", err)
	}
	nodes[0].Wait("each node's budget", func() error {
		var stats protocol.Stats
		err, reported := nodes[0].GetJSON("/v1/stats", &stats), 0
		for _, n := range stats.Nodes {
			if last := len(n.Samples) - 1; last >= 0 && n.Samples[last].ClientMemoryBytes > 0 && n.Samples[last].ClientMemoryLimitBytes == 64<<20 {
				reported++
			}
		}
		if reported < len(nodes) {
			return fmt.Errorf("got %+v, %v", stats.Nodes, err)
		}
		return nil
	})
}

// changeStatus sets, replaces and clears a status on one node, and lists the member on another.
func changeStatus(t *testing.T, at, other *harness.Process, via client.Transport) {
	c, err := client.New(client.Options{Servers: []string{at.URL("")}, Token: at.Token})
	if err != nil {
		t.Fatal(err)
	}
	sub, err := c.Subscribe(t.Context(), client.SubscribeOptions{
		Topics: []string{string(via)}, Transport: via, Presence: &client.Presence{Info: []byte(`"Boss"`), Status: []byte(`"here"`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer sub.Close()
		_, _ = sub.Next(t.Context()) // keeps it connected until the test ends
	}()
	want := func(fields string) {
		other.Wait(fields, func() error {
			if text, err := other.Get("/v1/topics/" + string(via) + "/presence"); !strings.Contains(string(text), `"info":"Ann",`+fields) {
				return fmt.Errorf("%s: got %s, %v", via, text, err)
			}
			return nil
		})
	}
	want(`"status":"here"`)
	for status, fields := range map[string]string{`"away"`: `"status":"away"`, "null": `"connections"`} {
		if err := sub.SetStatus([]byte(status)); err != nil {
			t.Fatal(err)
		}
		want(fields)
	}
}
