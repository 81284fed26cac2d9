//go:build ci

package clients

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// asyncPython is the path of a Python that has aiohttp.
type asyncPython string

var oldestPython = asyncPython(filepath.Join(tool.PythonBin(), "python3"))

// asyncPythons has a way to run Python for each version of asyncio and aiohttp, and for each event loop.
var asyncPythons = map[string]func(testing.TB, ...string) *exec.Cmd{
	"oldest":         oldestPython.command,
	"newest":         asyncPython(tool.NewestPython()).command,
	"oldest aiohttp": asyncPython("/usr/bin/python3").command, // Debian's
	"uvloop":         onUvloop,
}

func onUvloop(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	cmd := oldestPython.command(t, args...)
	cmd.Env = append(cmd.Env, "TEST_LOOP=uvloop")
	return cmd
}

func (p asyncPython) command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	harness.NotShort(t)
	err := exec.Command(string(p), "-c", "import importlib.util; assert importlib.util.find_spec('aiohttp')").Run()
	if err != nil {
		tool.Missing(t, string(p)+" is not installed with aiohttp (make deps installs them)")
	}
	return pythonProgram(t, string(p), args...)
}

// onEveryPython runs a script with each of asyncPythons, one after another.
func onEveryPython(t *testing.T, script string, env ...string) {
	for name, python := range asyncPythons {
		t.Run(name, func(t *testing.T) {
			cmd := python(t, script)
			cmd.Env = append(cmd.Env, env...)
			wantSuccess(t, cmd)
		})
	}
}

func TestPythonAsyncClientPassesItsUnitTests(t *testing.T) {
	t.Parallel()
	for name, python := range asyncPythons {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := wantSuccess(t, python(t, "-m", "unittest", "discover", "-s", "tests/aio"))
			if strings.Contains(out, "Ran 0 tests") {
				t.Errorf("got no tests:\n%s", out)
			}
		})
	}
}

func TestPythonAsyncClientSurvivesCancellation(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, "n1")
	node.Wait("consumers", func() error { return node.Check("/v1/consumers") })
	onEveryPython(t, "tests/live/cancellation.py", serverVariable(node))
}

func TestPythonAsyncClientUsesTLS(t *testing.T) {
	t.Parallel()
	node := harness.NewNode(t, "n1")
	authority := harness.UseTLS(t, node)
	node.Serve()
	onEveryPython(t, "tests/live/tls.py", serverVariable(node), "CA_FILE="+authority)
}

func TestPythonSharesStreamsWithJavaScript(t *testing.T) {
	t.Parallel()
	tool.Find(t, "node")
	peer, err := filepath.Abs("testdata/stream-peer.mjs")
	if err != nil {
		t.Fatal(err)
	}
	node := harness.StartNode(t, "n1")
	cmd := oldestPython.command(t, "tests/live/streams.py")
	cmd.Env = append(cmd.Env, serverVariable(node), "STREAM_PEER="+peer)
	wantSuccess(t, cmd)
}

const installedClients = `import asyncio, importlib.metadata, sys
import pushd

assert "venv" in pushd.__file__, pushd.__file__
assert importlib.metadata.requires("pushd") == ["aiohttp>=3.8; extra == 'asyncio'"]
print(pushd.Client(sys.argv[1]).publish("wheel", "").topic)

async def main():
    async with pushd.AsyncClient(sys.argv[1]) as client:
        print((await client.publish("async", "")).topic)

try:
    asyncio.run(main())
except ImportError as error:
    print(error)
`

// Without an index, pip satisfies the extra only with the aiohttp of the environment around the virtual one.
func TestPythonWheelInstallsWithAndWithoutItsExtra(t *testing.T) {
	t.Parallel()
	dir, node := t.TempDir(), harness.StartNode(t, "n1")
	wheel := filepath.Join(dir, strings.TrimSpace(wantSuccess(t, oldestPython.command(t, "backend/pushd_build.py", dir))))
	for _, c := range []struct{ extra, site, want string }{
		{"", "--without-pip", "wheel\nAsyncClient needs aiohttp; install pushd with its extra: pushd[asyncio]\n"},
		{"[asyncio]", "--system-site-packages", "wheel\nasync\n"},
	} {
		app := t.TempDir()
		run := func(program string, args ...string) string {
			cmd := exec.CommandContext(t.Context(), program, args...)
			cmd.Dir = app
			return wantSuccess(t, cmd)
		}
		python := filepath.Join(app, "venv/bin/python")
		run(string(oldestPython), "-m", "venv", "--without-pip", c.site, "venv")
		run(string(oldestPython), "-m", "pip", "--python", python, "install", "--no-index", "--no-cache-dir", wheel+c.extra)
		if got := run(python, "-I", "-c", installedClients, node.URL("")); got != c.want {
			t.Errorf("pushd%s: got %q, want %q", c.extra, got, c.want)
		}
	}
}
