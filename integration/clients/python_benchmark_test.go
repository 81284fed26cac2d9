//go:build ci

package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// BenchmarkPythonAsyncClient prints the figures of protocol/python/DESIGN.md. It needs Linux.
func BenchmarkPythonAsyncClient(b *testing.B) {
	tool.Find(b, "node")
	writer, err := filepath.Abs("testdata/stream-load.mjs")
	if err != nil {
		b.Fatal(err)
	}
	node := harness.StartNode(b, "n1")
	cmd := exec.CommandContext(b.Context(), tool.Find(b, string(oldestPython)), "-B", "tests/benchmark.py")
	cmd.Dir, cmd.Stdout, cmd.Stderr = harness.PythonDir, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), "PYTHONPATH=.", serverVariable(node), "STREAM_LOAD="+writer)
	if err := cmd.Run(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkPythonStreams prints the figures for restarts in protocol/python/DESIGN.md.
func BenchmarkPythonStreams(b *testing.B) {
	released, node := releasedPython(b), harness.StartNode(b, "n1")
	cmd := exec.CommandContext(b.Context(), tool.Find(b, string(oldestPython)), "-B", "tests/stream_benchmark.py")
	cmd.Dir, cmd.Stdout, cmd.Stderr = harness.PythonDir, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), "PYTHONPATH=.", serverVariable(node), "RELEASED_CLIENT="+released)
	if err := cmd.Run(); err != nil {
		b.Fatal(err)
	}
}
