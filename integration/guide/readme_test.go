//go:build ci

package guide

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

var readmeCluster = regexp.MustCompile("(?s)## Try a cluster\n.*?```sh\n(.*?)```")

// TestTheREADMEsClusterSurvivesAKilledNode changes only the block's ports. Both shells use the same ports and directory,
// so the second also shows that the block can be repeated.
func TestTheREADMEsClusterSurvivesAKilledNode(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	tool.Find(t, "make")
	page := newGuidePage(t, "../../README.md", filepath.Join(guideRoot(t), "a checkout"))
	page.offset = harness.FreeOffset(t)
	block := readmeCluster.FindStringSubmatch(page.text)
	if block == nil {
		t.Fatal("README.md has no cluster block")
	}
	harness.WriteFile(t, filepath.Join(page.dir, "Makefile"), "build:\n") // bin already has the binary under test
	for _, shell := range [][]string{{"bash", "--norc"}, {"zsh", "--no-rcs"}} {
		t.Run(shell[0], func(t *testing.T) {
			temporary := t.TempDir()
			out := paste(t, shell, page.dir, temporary, page.local(block[1]))
			for event, want := range map[string]int{"before the crash": 2, "after the crash": 1} {
				for _, system := range []string{"ws:", "sse:", "longpoll:", "poll:", "webhook: verified .*"} {
					line := regexp.MustCompile("(?m)^" + system + " " + event + "$")
					if got := len(line.FindAllString(out, -1)); got != want {
						t.Errorf("got %d lines like %q, want %d", got, line, want)
					}
				}
			}
			wantOnlyFiles(t, temporary)
			wantOnlyFiles(t, page.dir, "Makefile", "bin")
		})
	}
}

// paste types text into an interactive shell, and returns its standard output. No process may outlive the shell.
func paste(t *testing.T, shell []string, dir, temporary, text string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.SlowWithin)
	defer cancel()
	out := &harness.Transcript{}
	cmd := exec.CommandContext(ctx, tool.Find(t, shell[0]), shell[1], "-i")
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "TMPDIR=" + temporary}
	// Without job control, all processes stay in the shell's group.
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("set +m\n"+text), out, &out.Errors
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%s: %v", shell[0], err)
	}
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("kill what the shell left running: got %v, want no such process", err)
	}
	t.Logf("standard output:\n%s\nstandard error:\n%s", out, &out.Errors)
	return out.String()
}

func wantOnlyFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if !slices.Contains(names, entry.Name()) {
			t.Errorf("%s is left in %s", entry.Name(), dir)
		}
	}
}
