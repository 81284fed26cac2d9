package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

func TestNodesWithAuthenticationJoinOnlyWithAClusterKey(t *testing.T) {
	t.Parallel()
	secret, key := filepath.Join(t.TempDir(), "auth.key"), filepath.Join(t.TempDir(), "cluster.key")
	harness.MustRun(t, "keygen", secret)
	harness.MustRun(t, "keygen", key)
	nodes := harness.NewNodes(t, 2, "--auth-hs256-key-file", secret, "--partitions", "1")
	first, second := nodes[0], nodes[1]
	for _, p := range nodes {
		p.Strict, p.Token = true, harness.MustRun(t, "token", "--key-file", secret, "--cap", "**=*", "--cap", "$**=*")
	}
	first.Serve()
	first.Store("a", "private")

	stranger := harness.NewNode(t, "stranger", "join", first.Gossip, "--role", "edge")
	stranger.Start()
	wantClusterKeyRequired(second)
	stranger.WaitSaid("give both nodes the same --cluster-key-file")
	if err := stranger.Check("/readyz"); err == nil {
		t.Error("the stranger is ready, want it to stay outside")
	}
	stranger.Kill()

	first.Stop()
	withoutKey := slices.Clone(first.Args)
	for _, p := range nodes {
		p.Args = append(p.Args, "--cluster-key-file", key)
		p.Serve()
	}
	second.WaitReplicas(2)
	harness.WantResponse(second, "GET", "/v1/topics/a/events", 200, "private")

	first.Kill()
	first.Args = withoutKey
	wantClusterKeyRequired(first)
}

func wantClusterKeyRequired(p *harness.Process) {
	p.T.Helper()
	p.Start()
	select {
	case <-p.Exited:
	case <-time.After(harness.ReadyWithin):
		p.T.Fatalf("%s runs without a cluster key", p.Name)
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 2 || !strings.Contains(p.Stderr.String(), "--cluster-key-file: required") {
		p.T.Errorf("%s: got exit code %d and %s, want 2 and the remedy", p.Name, code, p.Stderr)
	}
}
