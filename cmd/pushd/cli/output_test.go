package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/urfave/cli/v2"
)

// fullDisk refuses every write.
type fullDisk struct{ lost int }

func (d *fullDisk) Write(p []byte) (int, error) {
	d.lost += len(p)
	return 0, syscall.ENOSPC
}

// wantFailureIfOutputIsLost runs a command that prints to a full disk, and reports whether it printed anything.
func wantFailureIfOutputIsLost(t *testing.T, args []string) (printed bool) {
	t.Helper()
	var out fullDisk
	var talk bytes.Buffer
	code := run(append([]string{"pushd"}, args...), strings.NewReader(""), &out, &talk)
	blamed := strings.Contains(talk.String(), syscall.ENOSPC.Error())
	switch {
	case out.lost > 0 && (code == exitOK || !blamed):
		t.Errorf("%s lost %d bytes: got exit code %d and %q, want a failure with its cause", args, out.lost, code, &talk)
	case out.lost == 0 && blamed:
		t.Errorf("%s printed nothing: got %q, want no complaint about the output", args, &talk)
	}
	return out.lost > 0
}

func TestNoCommandSucceedsIfItsOutputIsLost(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	t.Chdir(t.TempDir())
	mustPushd(t, "", "consumers", "add", "mailer", "a")
	mustPushd(t, "", "publish", "a", "one")
	mustPushd(t, "", "keygen", "key")
	arguments := map[string]string{
		"completion": "bash", "publish": "a two", "subscribe": "a --after earliest --count 1", "history": "a", "topics info": "a",
		"consumers info": "mailer", "consumers events": "mailer", "consume": "mailer --count 1", "snapshot save": "-",
		"token": "--auth-hs256-key-file key --sub ann --cap a=sub", "keyring ls": "key", "keyring add": "key",
	}
	lasting := []string{"dev", "agent", "bench", "debug", "listen", "wait"} // these only print their help here
	printing := 0
	eachCommand(newApp(nil, nil, nil).Commands, nil, func(words []string, _ *cli.Command) {
		if slices.ContainsFunc(words, func(word string) bool { return slices.Contains(lasting, word) }) {
			words = append(words, "--help")
		}
		more := strings.Fields(arguments[strings.Join(words, " ")])
		printed := wantFailureIfOutputIsLost(t, slices.Concat(words, more))
		if printed {
			printing++
		} else if len(more) > 0 {
			t.Errorf("%s %s printed nothing", words, more)
		}
	})
	if printing < 60 {
		t.Errorf("%d commands printed something, want most of them", printing)
	}
}

func TestAFullDeviceFailsOnlyCommandsThatPrint(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("no full device:", err)
	}
	defer full.Close()
	t.Chdir(t.TempDir())
	for line, want := range map[string]int{"keygen key": exitOK, "--help": exitFailed, "--version": exitFailed} {
		var talk bytes.Buffer
		if code := run(strings.Fields("pushd "+line), nil, full, &talk); code != want {
			t.Errorf("%s: got exit code %d and %q, want %d", line, code, &talk, want)
		}
	}
}

func TestTheCommandOfAWorkerInheritsStandardOutput(t *testing.T) {
	t.Setenv("PUSHD_SERVER", startNode(t))
	mustPushd(t, "", "consumers", "add", "mailer", "a")
	mustPushd(t, "", "publish", "a", "one")
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	var talk bytes.Buffer
	run([]string{"pushd", "consume", "mailer", "--count", "1", "--", "sh", "-c", "test -p /dev/stdout || echo inherited"}, nil, out, &talk)
	if got, _ := os.ReadFile(out.Name()); string(got) != "inherited\n" {
		t.Errorf("got %q and %q, want the file itself instead of a pipe", got, &talk)
	}
}
