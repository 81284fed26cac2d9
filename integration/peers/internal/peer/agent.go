package peer

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// AgentOptions describe a pushd node. Only the name is required.
type AgentOptions struct {
	Name    string
	DataDir string    // "" means a temporary directory
	Flags   []string  // beside the name, the directory and the addresses
	Env     []string  // such as GOMEMLIMIT=200MiB
	Wrapper []string  // a command that execs the node, whose command line follows it
	Join    string    // a gossip address; "" bootstraps a cluster
	Secure  *Security // nil: no TLS and no authentication
	Zones   proc.Zones
}

// Agent is a pushd node on loopback.
type Agent struct {
	*proc.Process
	AgentOptions
	Addr, Gossip, health string
}

// StartAgent runs a node and waits until it is ready.
func StartAgent(b *testing.B, binary string, o AgentOptions) *Agent {
	b.Helper()
	if o.DataDir == "" {
		o.DataDir = b.TempDir()
	}
	a := &Agent{AgentOptions: o, Addr: ports.TempAddr(b), Gossip: ports.TempAddr(b), health: ports.TempAddr(b)}
	peer := ports.TempAddr(b)
	args := append(append([]string{}, o.Wrapper...), binary, "agent")
	if o.Join != "" {
		args = append(args, "join", o.Join)
	}
	args = append(args, "--node-name", o.Name, "--data-dir", o.DataDir,
		"--client-addr", a.Addr, "--peer-addr", peer, "--gossip-addr", a.Gossip, "--health-addr", a.health)
	if s := o.Secure; s != nil {
		args = append(args, "--tls-cert-file", s.Cert, "--tls-key-file", s.Key, "--auth-hs256-key-file", s.secretFile, "--insecure-cluster")
	}
	if o.Zones != proc.Loopback {
		o.Zones.Forward(b, peer)
		args = append(args, "--advertise-addr", o.Zones.ForwardGossip(b, a.Gossip))
	}
	a.Process = o.Zones.Start(b, o.Env, args[0], append(args[1:], o.Flags...)...)
	rig.Wait(b, "a pushd node", func() error { return rig.GetJSON("http://"+a.health+"/readyz", nil) })
	return a
}

func (a *Agent) IsRunning() bool { return a.Cmd.ProcessState == nil }

// Client returns a client of this node alone, with every permission.
func (a *Agent) Client(b *testing.B) *client.Client {
	b.Helper()
	o := client.Options{Servers: []string{"http://" + a.Addr}}
	if a.Secure != nil {
		all := []string{"sub", "pub", "hist", "admin"}
		token, err := client.CreateToken(a.Secure.Secret, protocol.TokenSpec{Subject: "admin", Lifetime: time.Hour, Cap: map[string][]string{"**": all, "$**": {"admin"}}})
		rig.Must(b, err)
		o = client.Options{Servers: []string{"https://" + a.Addr}, Token: token, TLS: &tls.Config{InsecureSkipVerify: true}}
	}
	c, err := client.New(o)
	rig.Must(b, err)
	b.Cleanup(c.Close)
	return c
}

// Metric returns the sum of a Prometheus metric over its labels, and 0 if the node does not have it.
func (a *Agent) Metric(b *testing.B, name string) (sum float64) {
	b.Helper()
	var text []byte
	rig.Wait(b, "the metrics of "+a.Name, func() (err error) {
		text, _, err = rig.Get("http://"+a.health+"/metrics", "text/plain")
		return err
	})
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{") {
			v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			rig.Must(b, err)
			sum += v
		}
	}
	return sum
}

// Security is what nodes need to require TLS and tokens.
type Security struct {
	rig.Certificate
	Secret     []byte // signs HS256 tokens
	secretFile string
}

// NewSecurity adds a random secret to a certificate.
func NewSecurity(b *testing.B, c rig.Certificate) *Security {
	b.Helper()
	s := &Security{Certificate: c, Secret: []byte(rand.Text() + rand.Text()), secretFile: filepath.Join(b.TempDir(), "secret")}
	rig.Must(b, os.WriteFile(s.secretFile, s.Secret, 0o600))
	return s
}

// Request returns the body of a successful response. It has no timeout, since some builds take seconds for a list.
func (a *Agent) Request(b *testing.B, method, path string, body []byte) []byte {
	req, err := http.NewRequestWithContext(b.Context(), method, "http://"+a.Addr+path, bytes.NewReader(body))
	rig.Must(b, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	rig.Must(b, err)
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		b.Fatalf("%s %s: %s, %v: %.300s", method, path, resp.Status, err, text)
	}
	return text
}

// Restart kills a node if it runs, and starts it again.
func (a *Agent) Restart(b *testing.B) {
	a.End()
	a.Process = proc.Start(b, a.Env, a.Cmd.Path, a.Cmd.Args[1:]...)
}

// RestartGently stops a node as planned and starts it again. It does not wait until the node is ready.
func (a *Agent) RestartGently(b *testing.B) {
	rig.Must(b, a.Cmd.Process.Signal(syscall.SIGTERM))
	rig.Must(b, a.Cmd.Wait())
	a.Restart(b)
}

// AwaitRecovery waits until a node is ready, and has done what follows a start.
func (a *Agent) AwaitRecovery(b *testing.B) {
	a.AwaitIdle(b)
	rig.Wait(b, "a restarted node", func() error { return rig.GetJSON("http://"+a.health+"/readyz", nil) })
	a.AwaitIdle(b)
}
