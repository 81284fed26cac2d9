package cluster

import (
	"bytes"
	"io"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Hosted is three nodes, each on a host of its own, of which one leads what is
// published.
type Hosted struct {
	Name    string
	nodes   []*node
	publish func(at int, n int64) error              // stores the n-th event by way of a node, trying until it is acknowledged
	leader  func(but *node) (name string, err error) // as another node knows it
	whole   func() error                             // nil when all nodes have everything
}

// failoverTopic is what is published to; its partition's or stream's leader is
// lost.
const failoverTopic = "bench.0.failover"

// node is a process that is lost and comes back.
type node struct {
	b       *testing.B
	name    string
	host    *netns.Host
	command func() *exec.Cmd
	leave   func(*node) // begins a planned stop

	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stderr *bytes.Buffer
	ended  chan struct{}
}

func (n *node) start() {
	n.b.Helper()
	n.cmd, n.stderr, n.ended = n.command(), &bytes.Buffer{}, make(chan struct{})
	n.cmd.Stderr = n.stderr
	var err error
	if n.stdin, err = n.cmd.StdinPipe(); err != nil {
		n.b.Fatal(err)
	}
	if err := n.host.Start(n.cmd); err != nil {
		n.b.Fatal(err)
	}
	go func(cmd *exec.Cmd, ended chan struct{}) {
		_ = cmd.Wait()
		close(ended)
	}(n.cmd, n.ended)
}

func (n *node) send(s syscall.Signal) { _ = n.cmd.Process.Signal(s) }

func (n *node) kill() {
	n.send(syscall.SIGKILL)
	<-n.ended
	if n.b.Failed() {
		n.b.Logf("%s said:\n%s", n.name, n.stderr)
	}
}

// Fault is a way to lose a node, and to have it back.
type Fault struct {
	Name string
	lose func(net *netns.Net, n *node)
	mend func(net *netns.Net, n *node)
}

const plannedStop = "it is stopped as planned"

// Faults are the ways in which a leader is lost.
var Faults = []Fault{
	{"the leader is killed", func(_ *netns.Net, n *node) { n.send(syscall.SIGKILL) }, restart},
	{"its process is frozen", func(_ *netns.Net, n *node) { n.send(syscall.SIGSTOP) }, func(_ *netns.Net, n *node) { n.send(syscall.SIGCONT) }},
	{"its network is cut", func(net *netns.Net, n *node) { net.Cut(n.host) }, func(net *netns.Net, _ *node) { net.Heal() }},
	{plannedStop, func(_ *netns.Net, n *node) { n.leave(n) }, restart},
}

func restart(_ *netns.Net, n *node) {
	<-n.ended
	n.start()
}

// Standstill loses the leader while somebody publishes at another node every few
// milliseconds, one event after the other, until a new one leads; and returns
// how long the slowest of them took. Then it has the node back.
func (c *Hosted) Standstill(b *testing.B, net *netns.Net, f Fault) time.Duration {
	b.Helper()
	rig.Wait(b, "all of "+c.Name, c.whole)
	victim, other := c.roles(b)
	p := crowd.StartPacer(func(n int64) error { return c.publish(other, n) })
	p.AtLeast(20)
	f.lose(net, victim)
	rig.Wait(b, "another leader of "+c.Name, func() error {
		now, err := c.leader(victim)
		if now == victim.name {
			err = rig.ErrNone
		}
		return err
	})
	if f.Name == plannedStop {
		<-victim.ended
	}
	p.AtLeast(20)
	slowest, err := p.Stop()
	if err != nil {
		b.Fatalf("%s, %s: %v", c.Name, f.Name, err)
	}
	f.mend(net, victim)
	return slowest
}

// roles are who leads, and one who does not.
func (c *Hosted) roles(b *testing.B) (leader *node, other int) {
	b.Helper()
	var name string
	rig.Wait(b, "a leader of "+c.Name, func() (err error) {
		name, err = c.leader(nil)
		return err
	})
	for i, n := range c.nodes {
		if n.name == name {
			return n, (i + 1) % len(c.nodes)
		}
	}
	b.Fatalf("%s is led by %s, which is none of its nodes", c.Name, name)
	return nil, 0
}
