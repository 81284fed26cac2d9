package node

import (
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Ready returns nil when a load balancer should send clients to the node. A starting node must know the cluster, have caught
// up, and see a leader in every partition. After that, only a node that is cut off, has a stalled disk or is about to stop is
// not ready. The error joins all that is missing. Ready answers probes from outside, and learns from them.
func (n *Node) Ready() error { return n.answerProbe(probeSource{}) }

// ReadyFor is [Node.Ready] for a probe whose request is known. A stopping node waits for each source of probes.
func (n *Node) ReadyFor(r *http.Request) error { return n.answerProbe(sourceOf(r)) }

func (n *Node) answerProbe(source probeSource) error {
	stopping := n.stopBegan.Load() != nil
	n.probes.note(source, stopping, time.Now())
	if stopping {
		return errors.New("this node is shutting down")
	}
	return n.serving()
}

// Started returns nil once the node has been ready, and before that what is missing.
func (n *Node) Started() error {
	if n.started.Load() {
		return nil
	}
	return n.ready()
}

func (n *Node) serving() error { return n.readyBy(n.control.Serving) }

// ready applies the conditions for a starting node.
func (n *Node) ready() error { return n.readyBy(n.control.Ready) }

func (n *Node) readyBy(partitions func() error) error {
	err := n.joined()
	if err == nil {
		err = partitions()
	}
	if err == nil {
		err = n.revocations.caughtUp()
	}
	if err == nil {
		n.started.Store(true)
	}
	return err
}

// joined returns why the node has no cluster yet, or nil.
func (n *Node) joined() error {
	switch {
	case n.gossip.ClusterID() != "":
		return nil
	case n.founds():
		return fmt.Errorf("this node waits %v for an existing cluster to contact it before it bootstraps a new one", n.cfg.FoundAfter)
	}
	return errors.New(bootstrapWait(n.gossip))
}
