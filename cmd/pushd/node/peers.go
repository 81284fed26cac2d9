package node

import (
	"context"
	"maps"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/webhook"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/cluster/presence"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/cmd/pushd/internal/peercall"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/protocol/wire"
)

// The methods of the peer link that this package serves.
const (
	methodReaders      = internode.Readers
	methodWebhooks     = internode.Webhooks
	methodWebhookKey   = internode.WebhookKey
	methodRecord       = internode.RecordPresence
	methodTicket       = internode.Ticket
	methodConnections  = internode.Connections
	methodDisconnect   = internode.Disconnect
	methodStats        = internode.Stats
	methodRejections   = internode.Rejections
	methodUsers        = internode.Users
	methodPusher       = internode.Pusher
	methodPusherRecord = internode.PusherRecord
)

// answers is the one table of requests that other nodes can make.
// [Node.answerPeers] registers it.
func (n *Node) answers() map[uint8]peer.Handler {
	all := map[uint8]peer.Handler{
		methodPusher:       n.pusher.serve,
		methodPusherRecord: n.pusher.serveRecord,
		methodReaders:      func(_ context.Context, _ string, req []byte) ([]byte, error) { return n.countReaders(req) },
		internode.Leases: func(ctx context.Context, _ string, req []byte) ([]byte, error) {
			return webhook.ConsumersOf(n.webhooks).Answer(ctx, req)
		},
		methodWebhooks:   func(_ context.Context, _ string, req []byte) ([]byte, error) { return n.webhooks.Answer(req) },
		methodWebhookKey: func(context.Context, string, []byte) ([]byte, error) { return n.secrets.held(), nil },
		methodRecord:     func(_ context.Context, _ string, req []byte) ([]byte, error) { return nil, n.recorder.Serve(req) },
		methodTicket: func(context.Context, string, []byte) ([]byte, error) {
			return nil, protocol.BadToken.Errorf("this ticket format is not supported; get a new ticket from POST /v1/tickets")
		},
		methodConnections: func(_ context.Context, _ string, req []byte) ([]byte, error) { return n.serveConnections(req) },
		methodDisconnect:  func(_ context.Context, _ string, req []byte) ([]byte, error) { return nil, n.disconnect(string(req)) },
		methodStats:       func(_ context.Context, _ string, req []byte) ([]byte, error) { return n.serveStats(req) },
		methodRejections:  n.serveRejections,
		methodUsers:       n.serveUsers,
	}
	maps.Copy(all, n.control.Handlers())
	delegate(all, n.broker.ServeCall, broker.Methods()...)
	delegate(all, n.presence.ServeCall, presence.MethodTally, presence.MethodMembers)
	return all
}

// delegate registers one function for several methods.
func delegate(all map[uint8]peer.Handler, serve func(context.Context, string, uint8, []byte) ([]byte, error), methods ...uint8) {
	for _, method := range methods {
		all[method] = func(ctx context.Context, from string, req []byte) ([]byte, error) {
			return serve(ctx, from, method, req)
		}
	}
}

// answerPeers begins to answer other nodes.
func (n *Node) answerPeers() {
	for method, answer := range n.answers() {
		n.link.Handle(method, func(ctx context.Context, from string, req []byte) ([]byte, error) {
			body, err := answer(ctx, from, req)
			return body, peercall.ToLink(err)
		})
	}
	n.link.HandleStream(broker.MethodFeed, func(ctx context.Context, from string, req []byte, send func([]byte) error) error {
		return peercall.ToLink(n.broker.ServeStream(ctx, from, broker.MethodFeed, req, send))
	})
}

// reportedPositions answers [broker.MethodPositions] for nodes of the first release, which lack it, from their reports.
type reportedPositions struct {
	brokerPeers
	control *control.Controller
}

// The broker finds this method by type assertion.
var _ interface{ BroadcastsDropped() uint64 } = reportedPositions{}

func (p reportedPositions) Call(ctx context.Context, node string, method uint8, req []byte) ([]byte, error) {
	if method == broker.MethodPositions {
		if other, known := p.gossip.Node(node); known && !internode.LeaderPositions.In(other.Protocols.Max) {
			return p.control.ReportedPositions(ctx, node, req)
		}
	}
	return p.brokerPeers.Call(ctx, node, method, req)
}

// peers is the broker's way to the other nodes.
type peers struct {
	link   *peer.Link
	gossip *cluster.Cluster
}

func (p peers) Call(ctx context.Context, node string, method uint8, req []byte) ([]byte, error) {
	answer, err := p.link.Call(ctx, node, method, req)
	return answer, peercall.FromLink(err)
}

func (p peers) Stream(ctx context.Context, node string, method uint8, req []byte, recv func([]byte) error) error {
	return peercall.FromLink(p.link.Stream(ctx, node, method, req, recv))
}

// recoveredSince is the first protocol version that can read the logs of a
// recovered cluster.
const recoveredSince = 2

// protocols are the versions that this node speaks to others.
func (n *Node) protocols() peer.Protocols {
	p := peer.BuildProtocols()
	if n.cfg.Protocols != [2]uint8{} {
		p.Min, p.Max = n.cfg.Protocols[0], n.cfg.Protocols[1]
	}
	if _, recoveries := wire.Recoveries(n.dir.ClusterID); recoveries > 0 {
		p.Min = min(p.Max, max(p.Min, recoveredSince))
	}
	return p
}
