//go:build ci

package deploy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// serviceNode starts a node as the printed systemd unit does, with other paths, and returns when systemd would have been
// told that it is ready.
func serviceNode(t *testing.T, name, join string) *harness.Process {
	t.Helper()
	p := harness.NewNode(t, name)
	config := filepath.Join(t.TempDir(), "pushd.yaml")
	settings := fmt.Sprintf("node_name: %s\nclient_addr: %s\npeer_addr: %s\ngossip_addr: %s\n", name, p.Client, p.Peer, p.Gossip)
	if join != "" {
		settings += "join: [" + join + "]\n"
	}
	if err := os.WriteFile(config, []byte(harness.Printed(t, "config", "init")+settings), 0o600); err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^ExecStart=(\S+) (.*)$`).FindStringSubmatch(harness.Printed(t, "generate", "systemd"))
	if command == nil {
		t.Fatal("the unit has no ExecStart")
	}
	args := strings.NewReplacer("/etc/pushd/pushd.yaml", config, "/var/lib/pushd", p.Dir).Replace(command[2])
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	p.Cmd, p.Stderr = exec.Command(harness.Binary, strings.Fields(args)...), &harness.TailBuffer{}
	p.Cmd.Stderr, p.Cmd.Env = p.Stderr, append(os.Environ(), "NOTIFY_SOCKET="+socket.LocalAddr().String())
	p.Launch()
	_ = socket.SetReadDeadline(time.Now().Add(harness.ReadyWithin))
	state := make([]byte, 100)
	if n, err := socket.Read(state); err != nil || string(state[:n]) != "READY=1" {
		t.Fatalf("%s told systemd %q, %v; want READY=1\n%s", name, state[:n], err, p.Stderr)
	}
	return p
}

func TestTheFilesThatTheProgramPrintsMakeAClusterBehindAProxy(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	haproxy, promtool := tool.Find(t, "haproxy"), tool.Find(t, "promtool")
	nodes := []*harness.Process{serviceNode(t, "n1", "")}
	for _, name := range []string{"n2", "n3"} {
		nodes = append(nodes, serviceNode(t, name, nodes[0].Gossip))
	}
	nodes[2].WaitReplicas(3)
	list := strings.Join([]string{nodes[0].Client, nodes[1].Client, nodes[2].Client}, ",")

	front, config := harness.FreeAddr(t), filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(config, []byte(harness.Printed(t, "generate", "haproxy", "--nodes", list, "--listen", front)), 0o600); err != nil {
		t.Fatal(err)
	}
	proxy := exec.Command(haproxy, "-db", "-q", "-f", config)
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = proxy.Process.Kill()
		_ = proxy.Wait()
	}()
	nodes[0].Wait("HAProxy", func() error {
		resp, err := http.Get("http://" + front + "/readyz")
		if err == nil {
			err = resp.Body.Close()
		}
		return err
	})

	rules := filepath.Join(t.TempDir(), "rules.yaml")
	text := harness.Printed(t, "generate", "prometheus", "--nodes", list)
	if err := os.WriteFile(rules, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(promtool, "check", "rules", rules).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
	for _, n := range nodes {
		if !strings.Contains(text, `"`+n.Client+`"`) {
			t.Errorf("%s is no target of Prometheus", n.Name)
		}
		n.Wait("its metrics to say that it is ready", func() error { // which it is not while a partition changes its leader
			if !n.HasMetric("pushd_ready 1") {
				return errors.New("pushd_ready is not 1")
			}
			return nil
		})
	}

	server := "http://" + front
	harness.Printed(t, "publish", "--server", server, "orders", "one")
	nodes[1].Stop() // as systemctl stop does
	harness.Printed(t, "publish", "--server", server, "orders", "two")
	if got := harness.Printed(t, "subscribe", "--server", server, "orders", "--after", "earliest", "--count", "2"); got != "one\ntwo\n" {
		t.Errorf("read through the proxy: got %q, want one and two", got)
	}
}
