//go:build ci

package clients

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
)

// lastWithoutRestarts is the commit of release 0.11.0.
const lastWithoutRestarts = "36c83552"

// releasedPython returns a directory with the Python client of lastWithoutRestarts.
func releasedPython(t testing.TB) string {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", lastWithoutRestarts).Run(); err != nil {
		t.Skipf("this checkout lacks the history back to %s: %v", lastWithoutRestarts, err)
	}
	dir := t.TempDir()
	const script = `git -C ../.. archive "$1" protocol/python/pushd | tar -x -C "$2"`
	wantSuccess(t, exec.Command("sh", "-ec", script, "sh", lastWithoutRestarts, dir))
	return filepath.Join(dir, "protocol/python")
}

func TestPythonRestartsStreams(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	cmd := oldestPython.command(t, "tests/live/restarts.py", "Writer", "Races", "Reader")
	cmd.Env = append(cmd.Env, serverVariable(node))
	wantSuccess(t, cmd)
}

func TestReleasedPythonReaderFailsAtARestart(t *testing.T) {
	t.Parallel()
	released, node := releasedPython(t), harness.StartNode(t, "n1")
	cmd := oldestPython.command(t, "tests/live/restarts.py", "ReleasedReader")
	cmd.Env = append(cmd.Env, serverVariable(node), "RELEASED_CLIENT="+released)
	wantSuccess(t, cmd)
}

const printStream = `import asyncio, sys
import pushd

async def main():
    async with pushd.AsyncClient(sys.argv[1]) as client:
        print([text async for text in client.read_stream("answer")])

asyncio.run(main())
`

// The search for a restart must not need more of the cluster than reading does.
func TestPythonReadsAStreamWithoutAQuorum(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Store("answer", "", "Pushd-Event-Type", "start")
	nodes[0].Store("answer", "whole")
	nodes[0].WaitPrinted("end answer complete")
	nodes[0].WaitPrinted("history answer", "complete")
	nodes[1].Kill()
	nodes[2].Kill()
	nodes[0].WaitFor("the loss of the quorum", func() bool { return !nodes[0].Page("topic=answer&after=-1").UpToDate })
	got := wantSuccess(t, oldestPython.command(t, "-c", printStream, nodes[0].URL("")))
	if got != "['whole']\n" {
		t.Errorf("got %q, want the whole text", got)
	}
}
