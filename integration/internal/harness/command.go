package harness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// MustRunIn runs a command to its end, and returns what it says.
func MustRunIn(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	out, err := RunIn(dir, name, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func RunIn(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Pushd runs a client command to its end.
func Pushd(t testing.TB, stdin io.Reader, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	NotShort(t)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, Binary, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &out, &errs
	err := cmd.Run()
	if err != nil && cmd.ProcessState == nil {
		t.Fatalf("pushd %s: %v", strings.Join(args, " "), err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// Printed runs a client command, which must succeed, and returns what it prints.
func Printed(t testing.TB, args ...string) string {
	t.Helper()
	out, errs, code := Pushd(t, nil, args...)
	if code != 0 {
		t.Fatalf("pushctl %s: got exit code %d: %s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// MustRun is printed for a command that prints one line, without its end.
func MustRun(t testing.TB, args ...string) string {
	t.Helper()
	return strings.TrimSpace(Printed(t, args...))
}

// WaitPrinted repeats a command until its output has all the given texts.
func (p *Process) WaitPrinted(command string, texts ...string) {
	p.T.Helper()
	p.Wait("pushctl "+command, func() error {
		out, errs, _ := Pushd(p.T, nil, append(strings.Fields(command), "--server", p.URL(""))...)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("got %s%s, want %q", out, errs, text)
			}
		}
		return nil
	})
}

func Without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
