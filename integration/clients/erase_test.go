//go:build ci

package clients

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// releasedClients unpacks a directory of each release that has a file in it. A checkout without the history has none.
func releasedClients(t *testing.T, dir, file string) (unpacked []string) {
	t.Helper()
	root := t.TempDir()
	for _, release := range aged.Releases {
		err := exec.Command("git", "cat-file", "-e", release+":"+dir+"/"+file).Run()
		if err != nil {
			continue
		}
		harness.MustRunIn(t, "../..", "sh", "-ec", `git archive --prefix="$1/" "$1:$2" | tar -x -C "$3"`, "sh", release, dir, root)
		unpacked = append(unpacked, filepath.Join(root, release))
	}
	t.Logf("%d releases have %s/%s", len(unpacked), dir, file)
	return unpacked
}

func TestJavaScriptErasesAndEveryReleaseReadsPlaceholders(t *testing.T) {
	dir, node := streamsProject(t), harness.StartNode(t, "n1", "--pusher-app", "1001:key:secret")
	args := []string{"--experimental-websocket", "erase.mjs", node.URL(""), tool.NpmPackages(t, "testdata/pusher")}
	harness.MustRunIn(t, dir, "node", append(args, releasedClients(t, "protocol/js", "package.json")...)...)
}

func TestPythonErasesAndEveryReleaseReadsPlaceholders(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	run := func(dir, class string) {
		cmd := oldestPython.command(t, "tests/live/erased.py", class)
		cmd.Env = append(cmd.Env, serverVariable(node), "PYTHONPATH="+dir)
		wantSuccess(t, cmd)
	}
	run(".", "Erasing")
	for _, dir := range append(releasedClients(t, "protocol/python", "pyproject.toml"), ".") {
		run(dir, "Reading")
	}
}

func TestGoErasesAndReadsPlaceholders(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	ctx, cancel := context.WithTimeout(t.Context(), harness.SlowWithin)
	defer cancel()
	c, err := client.New(client.Options{Servers: []string{"http://" + harness.FreeAddr(t), node.URL("")}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	epoch := node.Store("room", "secret").Epoch
	node.Store("room", "kept")
	err = c.Erase(ctx, "room", epoch, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, offsets := range [][]uint64{nil, {2, 0}, {2, 3}, slices.Repeat([]uint64{2}, protocol.MaxEraseOffsets+1)} {
		err = c.Erase(ctx, "room", epoch, offsets...)
		if protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("erase %v: got %v, want bad_request", offsets, err)
		}
	}
	for _, transport := range []client.Transport{client.WebSocket, client.SSE, client.LongPoll, client.ShortPoll} {
		sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"room"}, After: "earliest", Transport: transport, Types: []string{"*", protocol.ErasedType}})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"pushd.erased:{}", ":kept"} {
			event, err := sub.Next(ctx)
			if got := fmt.Sprintf("%s:%s", event.Type, event.Data); got != want || err != nil {
				t.Errorf("%s: got %q (%v), want %q", transport, got, err, want)
			}
		}
		sub.Close()
	}
}
