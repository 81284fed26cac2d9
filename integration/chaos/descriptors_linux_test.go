package chaos

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
)

// startWithOpenFiles runs a node under a limit on open files.
func startWithOpenFiles(t *testing.T, files int, args ...string) *harness.Process {
	t.Helper()
	p := harness.NewNode(t, "n1", args...)
	p.Run = func(cmd *exec.Cmd) error {
		script := fmt.Sprintf(`ulimit -n %d && GOMAXPROCS=2 exec "$@"`, files) // each event loop has descriptors too
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", script, "sh"}, cmd.Args...)
		return cmd.Start()
	}
	p.Serve()
	return p
}

func TestWebhooksReachMoreHostsThanTheNodeHasDescriptors(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	const files, hosts = 128, 300 // half of them speak HTTP/2
	var reached atomic.Int64
	var servers []*httptest.Server
	for i := range hosts {
		count := sync.OnceFunc(func() { reached.Add(1) })
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { count() }))
		s.EnableHTTP2 = i%2 == 0
		s.StartTLS()
		t.Cleanup(s.Close)
		servers = append(servers, s)
	}
	authority := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: servers[0].Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startWithOpenFiles(t, files, "--partitions", "1", "--webhook-allow-private", "--webhook-no-verify", "--webhook-ca-file", authority)
	for _, s := range servers {
		p.Register(&harness.Receiver{Server: s}, `"topics":["a"]`)
	}
	p.Store("a", "x")
	for range 35 { // the log opens two more files meanwhile
		p.Store("big", strings.Repeat("x", 1e6))
	}
	p.WaitUpTo(4*harness.ReadyWithin, "a request to every host", func() error {
		if n := reached.Load(); n < hosts {
			return fmt.Errorf("%d of %d", n, hosts)
		}
		return nil
	})
	if log := p.Stderr.String(); strings.Contains(log, "too many open files") || strings.Contains(log, "no file descriptors") {
		t.Errorf("descriptors ran out:\n%s", log)
	}
}

func TestANodeWithoutDescriptorsDoesNotBlameItsDisk(t *testing.T) {
	t.Parallel()
	p := startWithOpenFiles(t, 128, "--max-connections", "100000") // too many, but accepted
	client := &http.Client{Transport: &http.Transport{}, Timeout: harness.ReadyWithin}
	defer client.CloseIdleConnections()
	publish := func() bool {
		resp, err := client.Post(p.URL("/v1/topics/big/events"), "text/plain", strings.NewReader(strings.Repeat("x", 1e6)))
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body) // keeps the connection, since the node will accept no other
		return err == nil
	}
	publish()
	if err := unix.Prlimit(p.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: 3}, nil); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if !publish() {
			break
		}
	}
	p.WantExit("descriptors that storage needs", "ran out of file descriptors", "LimitNOFILE")
	if log := p.Stderr.String(); strings.Contains(log, "--data-dir") {
		t.Errorf("the node advises another disk:\n%s", log)
	}
}
