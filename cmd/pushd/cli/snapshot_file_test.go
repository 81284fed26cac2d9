package cli

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func TestASnapshotTravelsThroughPipes(t *testing.T) {
	from, to := startNode(t), startNode(t)
	t.Chdir(t.TempDir())
	mustPushd(t, "", "publish", "a", "first", "--server", from)
	mustPushd(t, "", "publish", "b", "second", "--server", from)
	code, snapshot, talk := pushd("", "snapshot", "save", "-", "--server", from)
	if code != exitOK || config.Exists("-") || !strings.Contains(talk, "EVENTS") {
		t.Fatalf("got exit code %d, %s, want the summary on standard error and no file", code, talk)
	}
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, _ = packer.Write([]byte(snapshot))
	_ = packer.Close()
	testfile.Save(t, "nightly.gz", packed.String())
	mustPushd(t, "", "snapshot", "save", "saved.gz", "--server", from)
	if saved, _ := os.ReadFile("saved.gz"); !bytes.HasPrefix(saved, []byte("\x1f\x8b")) {
		t.Errorf("saved.gz starts with %.8q, want gzip", saved)
	}
	for _, c := range []struct {
		in, command, want string
		code              int
	}{
		{snapshot[:len(snapshot)-1], "restore - --server " + to, "damaged", exitFailed},
		{"", "restore - --server " + to, "snapshot", exitFailed},
		{"a.b.c", "restore - --token-file - --server " + to, "PUSHD_TOKEN", exitUsage},
		{"\x28\xb5\x2f\xfd", "inspect -", "zstd -dc", exitFailed},
		{"", "save . --server " + from, "directory", exitUsage},
		{"", "inspect saved.gz", "verified", exitOK},
		{packed.String(), "inspect -", "verified", exitOK},
		{snapshot, "restore - --topic a --server " + to, "", exitOK},
		{"", "restore nightly.gz --topic b --server " + to, "", exitOK},
	} {
		if _, talk, code := runWithInput(c.in, "snapshot "+c.command); code != c.code || !strings.Contains(talk, c.want) {
			t.Errorf("%s: got %d, %s, want %d and %q", c.command, code, talk, c.code, c.want)
		}
	}
	if got := mustPushd(t, "", "history", "a", "--server", to) + mustPushd(t, "", "history", "b", "--server", to); !strings.Contains(got, "first") || !strings.Contains(got, "second") {
		t.Errorf("got %s, want both events", got)
	}
	t.Run("named", func(t *testing.T) { testSnapshotTargets(t, from) })
}

func testSnapshotTargets(t *testing.T, server string) {
	testfile.Save(t, "real", "old")
	if syscall.Mkfifo("fifo", 0o600) != nil || os.Symlink("real", "link") != nil || os.Symlink("out", "stdout") != nil {
		t.Fatal("cannot create the targets")
	}
	echoed := make(chan error, 1)
	go func() { // two commands cannot run at once in one process: urfave/cli shares its help flag
		snapshot, err := os.ReadFile("fifo")
		echoed <- errors.Join(err, os.WriteFile("fifo", snapshot, 0o600))
	}()
	for name, want := range map[string]fs.FileMode{"fifo": fs.ModeNamedPipe, "link": fs.ModeSymlink} {
		mustPushd(t, "", "snapshot", "save", name, "--server", server)
		if info, err := os.Lstat(name); err != nil || info.Mode().Type() != want {
			t.Fatalf("%s was replaced: %v", name, err)
		}
	}
	if _, talk, _ := runWithInput("", "snapshot inspect fifo"); !strings.Contains(talk, "verified") {
		t.Fatalf("from the FIFO: got %s, want a whole snapshot", talk)
	}
	if err := <-echoed; err != nil {
		t.Fatal(err)
	}
	out, err := os.Create("out")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	run([]string{"pushctl", "snapshot", "save", "stdout", "--server", server}, nil, out, new(bytes.Buffer))
	if info, _ := out.Stat(); info.Size() < 100 {
		t.Errorf("redirected standard output got %d bytes, want the snapshot", info.Size())
	}
	mustPushd(t, "", "snapshot", "inspect", "real")
	mustPushd(t, "", "snapshot", "inspect", "out")
}
