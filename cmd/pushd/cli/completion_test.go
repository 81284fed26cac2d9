package cli

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// untouchedServer returns the URL of a server that fails the test at any request.
func untouchedServer(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("got the request %s %s, want none", r.Method, r.URL)
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"status":403,"code":"forbidden"}`))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestTabInBashCompletesAndRunsNothing(t *testing.T) {
	t.Parallel()
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "worker.py"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	completions := map[string]string{
		"pushctl subs":                          "pushctl subscribe",
		"pushctl consume mailer -- python3 wor": "pushctl consume mailer -- python3 worker.py",
		"pushctl consume mailer -- true ":       "pushctl consume mailer -- true worker.py",
		"pushctl consume mailer --help -- wor":  "pushctl consume mailer --help -- worker.py",
		"pushctl publish a -- wor":              "pushctl publish a -- worker.py",
		"pushctl publish a --type -- wor":       "pushctl publish a --type -- worker.py",
	}
	var keys strings.Builder
	keys.WriteString("eval \"$(pushctl completion bash)\"\n")
	for typed := range completions {
		keys.WriteString(typed + "\t\x01echo \n") // Ctrl-A goes to the start of the line
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, bash, "--norc", "-i")
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(keys.String())
	cmd.Env = append(os.Environ(), "PUSHD_SERVER="+untouchedServer(t), "TERM=vt100", "INPUTRC="+os.DevNull, "HISTFILE=")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // so that it leaves the developer's terminal alone
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	for typed, want := range completions {
		if !strings.Contains(string(out), want+"\n") {
			t.Errorf("%q and Tab: got %q (%v), want the line %q", typed, out, err, want)
		}
	}
}
