//go:build ci

package cli

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/tool"
)

// wantAccepted runs the program that a generated file is for, which must take it.
func wantAccepted(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Errorf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
}

func TestNginxAcceptsItsConfiguration(t *testing.T) {
	nginx := tool.Find(t, "nginx")
	site := generatedFile(t, "pushd.conf", "nginx", "--listen", "8080")
	whole := filepath.Join(t.TempDir(), "nginx.conf")
	if err := os.WriteFile(whole, []byte("pid "+t.TempDir()+"/pid;\nevents {}\nhttp { access_log off; include "+site+"; }\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	wantAccepted(t, nginx, "-t", "-q", "-e", "stderr", "-c", whole)
}

func TestHAProxyAcceptsItsConfiguration(t *testing.T) {
	wantAccepted(t, tool.Find(t, "haproxy"), "-c", "-q", "-f", generatedFile(t, "haproxy.cfg", "haproxy"))
}

func TestSystemdAcceptsTheUnit(t *testing.T) {
	analyze := tool.Find(t, "systemd-analyze")
	unit := generatedFile(t, "pushd.service", "systemd")
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	installed := strings.Replace(string(text), "/usr/local/bin/pushd ", "/bin/true ", 1) // it has to exist
	if err := os.WriteFile(unit, []byte(installed), 0o644); err != nil {
		t.Fatal(err)
	}
	wantAccepted(t, analyze, "verify", "--man=no", unit)
}

func TestAlertsAndDashboardUseMetricsThatExist(t *testing.T) {
	rules := generatedFile(t, "pushd.rules.yaml", "prometheus")
	key := filepath.Join(t.TempDir(), "webpush.key")
	mustPushd(t, "", "keygen", "--webpush", key)
	server := startNode(t, func(c *node.Config) { c.WebPushKeyFile, c.WebPushSubject = key, "mailto:ops@example.com" })
	t.Setenv("PUSHD_SERVER", server)
	mustPushd(t, "", "publish", "a", "x") // metrics of what never happened are not there
	mustPushd(t, "", "webhooks", "listen", "a", "--after", "earliest", "--count", "1")
	mustPushd(t, "", "consumers", "add", "jobs", "a")
	if resp, err := http.Get(server + "/v1/topics/none"); err == nil { // refused
		_ = resp.Body.Close()
	}
	resp, err := http.Get(server + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{rules, generatedFile(t, "pushd.json", "grafana")} {
		text, err := os.ReadFile(file)
		names := regexp.MustCompile(`\b(pushd|go|process)_[a-z_]+`).FindAllString(string(text), -1)
		if err != nil || len(names) < 10 {
			t.Fatalf("%s uses %d metrics, %v", file, len(names), err)
		}
		for _, name := range names {
			if name == "pushd_certificate_remaining_seconds" {
				continue // with TLS only; the script of TLS wants it
			}
			if name == "pushd_peer_unreachable" {
				continue // only during a fault; integration/deploy closes a port
			}
			if !bytes.Contains(metrics, []byte("\n"+name+"{")) && !bytes.Contains(metrics, []byte("\n"+name+" ")) {
				t.Errorf("%s uses %s, which the node does not export", filepath.Base(file), name)
			}
		}
	}
	wantAccepted(t, tool.Find(t, "promtool"), "check", "rules", rules)
}
