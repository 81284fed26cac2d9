package peers

import (
	"crypto/rand"
	"crypto/tls"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// agentOptions describe a pushd node. Only the name is required.
type agentOptions struct {
	name    string
	dataDir string    // "" means a temporary directory
	flags   []string  // beside the name, the directory and the addresses
	env     []string  // such as GOMEMLIMIT=200MiB
	wrapper []string  // a command that execs the node, whose command line follows it
	join    string    // a gossip address; "" bootstraps a cluster
	secure  *security // nil: no TLS and no authentication
	zones   zones
}

// agent is a pushd node on loopback.
type agent struct {
	*process
	agentOptions
	addr, gossip, health string
}

// startAgent runs a node and waits until it is ready.
func startAgent(b *testing.B, binary string, o agentOptions) *agent {
	b.Helper()
	if o.dataDir == "" {
		o.dataDir = b.TempDir()
	}
	a := &agent{agentOptions: o, addr: ports.TempAddr(b), gossip: ports.TempAddr(b), health: ports.TempAddr(b)}
	peer := ports.TempAddr(b)
	args := append(append([]string{}, o.wrapper...), binary, "agent")
	if o.join != "" {
		args = append(args, "join", o.join)
	}
	args = append(args, "--node-name", o.name, "--data-dir", o.dataDir,
		"--client-addr", a.addr, "--peer-addr", peer, "--gossip-addr", a.gossip, "--health-addr", a.health)
	if s := o.secure; s != nil {
		args = append(args, "--tls-cert-file", s.cert, "--tls-key-file", s.key, "--auth-hs256-key-file", s.secretFile, "--insecure-cluster")
	}
	if o.zones != loopback {
		o.zones.forward(b, peer)
		args = append(args, "--advertise-addr", o.zones.forwardGossip(b, a.gossip))
	}
	a.process = o.zones.startProcess(b, o.env, args[0], append(args[1:], o.flags...)...)
	wait(b, "a pushd node", func() error { return getJSON("http://"+a.health+"/readyz", nil) })
	return a
}

func (a *agent) isRunning() bool { return a.cmd.ProcessState == nil }

// client returns a client of this node alone, with every permission.
func (a *agent) client(b *testing.B) *client.Client {
	b.Helper()
	o := client.Options{Servers: []string{"http://" + a.addr}}
	if a.secure != nil {
		all := []string{"sub", "pub", "hist", "admin"}
		token, err := client.CreateToken(a.secure.secret, protocol.TokenSpec{Subject: "admin", Lifetime: time.Hour, Cap: map[string][]string{"**": all, "$**": {"admin"}}})
		must(b, err)
		o = client.Options{Servers: []string{"https://" + a.addr}, Token: token, TLS: &tls.Config{InsecureSkipVerify: true}}
	}
	c, err := client.New(o)
	must(b, err)
	b.Cleanup(c.Close)
	return c
}

// metric returns the sum of a Prometheus metric over its labels, and 0 if the node does not have it.
func (a *agent) metric(b *testing.B, name string) (sum float64) {
	b.Helper()
	var text []byte
	wait(b, "the metrics of "+a.name, func() (err error) {
		text, _, err = get("http://"+a.health+"/metrics", "text/plain")
		return err
	})
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{") {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			must(b, err)
			sum += v
		}
	}
	return sum
}

// security is what nodes need to require TLS and tokens.
type security struct {
	certificate
	secret     []byte // signs HS256 tokens
	secretFile string
}

func newSecurity(b *testing.B, c certificate) *security {
	b.Helper()
	s := &security{certificate: c, secret: []byte(rand.Text() + rand.Text()), secretFile: filepath.Join(b.TempDir(), "secret")}
	must(b, os.WriteFile(s.secretFile, s.secret, 0o600))
	return s
}
