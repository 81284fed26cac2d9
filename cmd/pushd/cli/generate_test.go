package cli

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// generatedFile writes what `pushctl generate` prints into a file.
func generatedFile(t *testing.T, name string, args ...string) string {
	t.Helper()
	out := mustPushd(t, "", append([]string{"generate"}, args...)...)
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(out), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSystemdIsToldWhenANodeIsReadyAndWhenItStops(t *testing.T) {
	dir, err := os.MkdirTemp("", "") // t.TempDir adds the test's name, and macOS limits a socket's path to 103 bytes
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	want := func(state string) {
		t.Helper()
		_ = socket.SetReadDeadline(time.Now().Add(20 * time.Second))
		b := make([]byte, 100)
		if n, err := socket.Read(b); err != nil || string(b[:n]) != state {
			t.Errorf("got %q, %v; want %q", b[:n], err, state)
		}
	}
	t.Run("node", func(t *testing.T) {
		startNode(t)
		want("READY=1")
	})
	want("STOPPING=1")
}
