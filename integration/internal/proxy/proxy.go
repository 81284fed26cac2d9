package proxy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// NginxConfig is nginx as its guide says for upstreams with keepalive. %[1]s is
// its directory, %[2]s where it listens, %[3]s the servers.
const NginxConfig = `
daemon off; master_process off; pid %[1]s/pid; error_log stderr error;
events { worker_connections 512; }
http {
	access_log off; client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy;
	fastcgi_temp_path %[1]s/fastcgi; uwsgi_temp_path %[1]s/uwsgi; scgi_temp_path %[1]s/scgi;
	client_max_body_size 0;
	upstream pushd { %[3]s keepalive 4; }
	server {
		listen %[2]s;
		location / { proxy_pass http://pushd; proxy_http_version 1.1; proxy_set_header Connection ""; }
	}
}`

func ClientAddrs(nodes []*harness.Process, separator string) string {
	var addrs []string
	for _, p := range nodes {
		addrs = append(addrs, p.Client)
	}
	return strings.Join(addrs, separator)
}

// Serve runs the program that the process is named after. The path of its configuration follows args.
func Serve(p *harness.Process, config string, args ...string) *harness.Process {
	p.T.Helper()
	file := filepath.Join(p.Dir, "config")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		p.T.Fatal(err)
	}
	p.Cmd, p.Stderr = exec.Command(tool.Find(p.T, p.Name), append(args, file)...), &harness.TailBuffer{}
	p.Cmd.Stderr, p.Cmd.Env = p.Stderr, []string{"HOME=" + p.Dir}
	p.Launch()
	p.WaitReady()
	return p
}

// StartGeneratedNginx runs nginx with the file that pushctl generates for the nodes.
func StartGeneratedNginx(t *testing.T, nodes []*harness.Process) *harness.Process {
	p := harness.NewNode(t, "nginx")
	preamble, _, _ := strings.Cut(fmt.Sprintf(NginxConfig, p.Dir, p.Client, ""), "upstream")
	if os.Geteuid() == 0 {
		preamble = "user root;" + preamble // a user namespace may have no other
	}
	return Serve(p, preamble+harness.Printed(t, "generate", "nginx", "--nodes", ClientAddrs(nodes, ","), "--listen", p.Client)+"\n}", "-c")
}

// StartGeneratedHAProxy runs HAProxy with the file that pushctl generates for the nodes.
func StartGeneratedHAProxy(t testing.TB, nodes []*harness.Process) *harness.Process {
	p := harness.NewNode(t, "haproxy")
	return Serve(p, harness.Printed(t, "generate", "haproxy", "--nodes", ClientAddrs(nodes, ","), "--listen", p.Client), "-db", "-f")
}
