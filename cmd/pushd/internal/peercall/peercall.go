// Package peercall calls other nodes with a timeout, and translates errors between the peer link and the broker.
package peercall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/protocol"
)

// The timeouts of calls that change nothing.
const (
	StatusTimeout = time.Second            // for a response that a person waits for
	AskTimeout    = 200 * time.Millisecond // for a response that this node can go on without
)

// Caller calls the other nodes of a cluster.
type Caller struct {
	Self   string // this node's id
	Link   *peer.Link
	Gossip *cluster.Cluster
}

// AskAll asks all other living nodes at once and gives the answers of those that
// have answered in time.
func (c Caller) AskAll(ctx context.Context, limit time.Duration, method uint8, req []byte) (answers [][]byte) {
	return c.Ask(ctx, limit, Living(c.Gossip.Nodes()), method, req)
}

// Living removes the nodes that gossip takes for dead.
func Living(nodes []cluster.Node) []cluster.Node {
	return slices.DeleteFunc(nodes, func(peer cluster.Node) bool { return !peer.State.Alive() })
}

// Ask is AskAll, of some nodes, alive or not.
func (c Caller) Ask(ctx context.Context, limit time.Duration, of []cluster.Node, method uint8, req []byte) (answers [][]byte) {
	for _, result := range c.CallEach(ctx, limit, of, method, req) {
		if result.Err == nil {
			answers = append(answers, result.Response)
		}
	}
	return answers
}

// Result is the outcome of a call to one node.
type Result struct {
	Node     string // id
	Response []byte
	Err      error
}

// CallEach calls some nodes at once, except this one, and returns their results in the order of the nodes.
func (c Caller) CallEach(ctx context.Context, limit time.Duration, nodes []cluster.Node, method uint8, req []byte) (results []Result) {
	for _, node := range nodes {
		if node.ID != c.Self {
			results = append(results, Result{Node: node.ID})
		}
	}
	var wg sync.WaitGroup
	for i := range results {
		r := &results[i]
		wg.Go(func() { r.Response, r.Err = c.Call(ctx, limit, r.Node, method, req) })
	}
	wg.Wait()
	return results
}

// Call asks one node, for a limited time.
func (c Caller) Call(ctx context.Context, limit time.Duration, nodeID string, method uint8, req []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return c.Link.Call(ctx, nodeID, method, req)
}

// FromLink gives the link's errors the broker's meaning.
func FromLink(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, peer.ErrUnreachable) {
		return fmt.Errorf("%w: %w", broker.ErrUnreachable, err)
	}
	if errors.Is(err, peer.ErrOutcomeUnknown) {
		return fmt.Errorf("%w: %w", broker.ErrOutcomeUnknown, err)
	}
	if remote, ok := errors.AsType[*peer.RemoteError](err); ok {
		// A node that is just starting does not handle the method yet: surely nothing was done.
		if remote.Code == codeNotLeader || remote.Code == peer.CodeNoMethod {
			return fmt.Errorf("%w: %s", broker.ErrNotLeader, remote.Text)
		}
		if remote.Code == codeOutcomeUnknown {
			return fmt.Errorf("%w: %s", broker.ErrOutcomeUnknown, remote.Text)
		}
		code := protocol.Code(remote.Code)
		if remote.Code == peer.CodeTooLarge {
			code = protocol.PayloadTooLarge
		}
		return code.Errorf("%s", remote.Text)
	}
	return err
}

// What the broker's errors are on the link.
const (
	codeNotLeader      = "not_leader"
	codeOutcomeUnknown = string(protocol.OutcomeUnknown)
)

// ToLink translates errors so that the calling node can tell them apart.
func ToLink(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, broker.ErrNotLeader):
		return &peer.RemoteError{Code: codeNotLeader, Text: err.Error()}
	case errors.Is(err, broker.ErrOutcomeUnknown):
		return &peer.RemoteError{Code: codeOutcomeUnknown, Text: err.Error()}
	}
	if remote, ok := errors.AsType[*peer.RemoteError](err); ok {
		return remote
	}
	e, ok := errors.AsType[*protocol.Error](err)
	if !ok {
		e = protocol.Internal.Errorf("%v", err)
	}
	return &peer.RemoteError{Code: string(e.Code), Text: e.Detail}
}
