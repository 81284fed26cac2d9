package cluster

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// udpPatience is how long a node's UDP probes must have failed before that is reported.
const udpPatience = 5 * time.Second

// udpWatch finds the nodes that respond to probes by TCP only. They stay members, but presence reaches them late.
type udpWatch struct {
	mu     sync.Mutex            // guards failed
	failed map[string]udpFailure // by node id
}

type udpFailure struct {
	since    time.Time
	persists bool
}

// AckPayload implements [memberlist.PingDelegate].
func (*udpWatch) AckPayload() []byte { return nil }

// NotifyPingComplete is called when a node has responded by UDP.
func (w *udpWatch) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.failed, n.Name)
}

// fail records a probe that succeeded only by TCP, and reports whether it makes the failure a persistent one.
func (w *udpWatch) fail(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	f, known := w.failed[id]
	switch {
	case w.failed == nil || len(w.failed) >= maxKnown:
		w.failed = map[string]udpFailure{id: {since: time.Now()}}
	case !known:
		w.failed[id] = udpFailure{since: time.Now()}
	case !f.persists && time.Since(f.since) >= udpPatience:
		w.failed[id] = udpFailure{f.since, true}
		return true
	}
	return false
}

// hearFallback takes a line of memberlist's log, which is the only place where it reports such a probe.
func (c *Cluster) hearFallback(line string) {
	_, rest, _ := strings.Cut(line, "Was able to connect to ")
	if id, _, found := strings.Cut(rest, " over TCP but UDP probes failed"); found && c.udp.fail(id) {
		n, _ := c.Node(id)
		c.log.Warn("a node responds by TCP but not by UDP, so presence is late; open the gossip port for UDP on both nodes", "node", n.Name, "addr", n.GossipAddr)
	}
}

// WithoutUDP returns the ids of the live nodes with which this one has long exchanged no UDP packets.
func (c *Cluster) WithoutUDP() (ids []string) {
	c.udp.mu.Lock()
	failed := maps.Clone(c.udp.failed)
	c.udp.mu.Unlock()
	for id, f := range failed {
		if n, _ := c.Node(id); f.persists && n.State.Alive() {
			ids = append(ids, id)
		}
	}
	return ids
}
