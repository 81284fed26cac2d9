package node

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/dispatch"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/presence"
	"github.com/pushd/pushd/cmd/pushd/internal/clock"
	"github.com/pushd/pushd/cmd/pushd/internal/control"
	"github.com/pushd/pushd/cmd/pushd/internal/datadir"
	"github.com/pushd/pushd/cmd/pushd/internal/telemetry"
	"github.com/pushd/pushd/edge"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

// Limits that the simulation tests at.
const (
	AfterNotice        = afterNotice
	CatalogWait        = catalogWait
	MaxCommitInterval  = maxCommitInterval
	RevocationPatience = revocationPatience
)

// Probe has the parts of a running node. Only the simulation uses it.
type Probe struct {
	Config      Config
	Auth        *auth.Auth // nil: authentication is off
	Broker      *broker.Broker
	Catalog     *catalog.View
	Clock       *clock.Clock
	Control     *control.Controller
	Dir         *datadir.Dir
	Edge        *edge.Server
	Gossip      *cluster.Cluster
	Policies    api.Policies
	Presence    *presence.Presence
	RecentLog   http.Handler
	Revocations api.Revocations
	Webhooks    *dispatch.Dispatcher
	Fatal       <-chan error // why the node cannot go on

	n *Node
}

// Probe returns the node's parts.
func (n *Node) Probe() Probe {
	return Probe{
		Config: n.cfg, Auth: n.revocations.auth, Broker: n.broker, Catalog: n.catalog, Clock: n.clock, Control: n.control, Dir: n.dir,
		Edge: n.edge, Gossip: n.gossip, Policies: policies{n}, Presence: n.presence, RecentLog: n.recent, Revocations: n.revocations,
		Webhooks: n.webhooks, Fatal: n.fatal, n: n,
	}
}

// CheckReady is [Node.Ready] for a starting node, and counts as no balancer's probe.
func (p Probe) CheckReady() error { return p.n.ready() }

// CheckServing is the same for a node that has been ready.
func (p Probe) CheckServing() error { return p.n.serving() }

// NoteProbe records a readiness probe from a host.
func (p Probe) NoteProbe(host string) { p.n.probes.note(probeSource{host: host}, false, time.Now()) }

// SetStopBegan makes the node take itself for stopping.
func (p Probe) SetStopBegan(at time.Time) { p.n.stopBegan.Store(&at) }

func (p Probe) WaitReady(ctx context.Context) error   { return p.n.waitReady(ctx) }
func (p Probe) DrainWindow(readers int) time.Duration { return p.n.drainWindow(readers) }
func (p Probe) ClusterStats() telemetry.Cluster       { return p.n.clusterStats() }
func (p Probe) WebhookKey() []byte                    { return p.n.secrets.Key() }
func (p Probe) ProposeWebhookKey(ctx context.Context) { p.n.secrets.proposeKey(ctx) }

func (p Probe) Users(ctx context.Context, q protocol.UserQuery) (protocol.UserList, error) {
	return p.n.users(ctx, q)
}

// ChangePolicies commits a command without the checks of [Probe.Policies].
func (p Probe) ChangePolicies(ctx context.Context, c catalog.Command) error {
	return policies{p.n}.change(ctx, c)
}

// AskPusherApps sends a query of Pusher's API to the other nodes.
func (p Probe) AskPusherApps(ctx context.Context, request []byte) (responses [][]byte, missing []string) {
	return p.n.pusher.ask(ctx, request)
}

// EnforcedRevocations returns the revocations as tokens are checked against them.
func (p Probe) EnforcedRevocations() auth.Revocations {
	return timedRevocations{p.n.catalog.Current().Revocations, p.n.clock}
}

// IsOwnAddress reports whether webhooks would be kept from an address if the node had other settings.
func (p Probe) IsOwnAddress(cfg Config, addr netip.AddrPort) bool {
	return (&Node{cfg: cfg, gossip: p.n.gossip}).ownAddress(addr)
}

// OpenHealthPort opens only the health listener, as a starting node has it. It returns how many connections that takes.
func OpenHealthPort(cfg Config) (connections int, closePort func(), err error) {
	h := new(healthPort)
	err = h.open(&cfg, cfg.Log)
	return min(maxHealthConnections, cfg.descriptors().Excess), h.close, err
}
