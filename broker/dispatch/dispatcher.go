package dispatch

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/attemptlog"
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/broker/internal/sender"
)

// Node is what webhooks need of the node that they run on.
type Node interface {
	Catalog() *catalog.Catalog
	// NewestCatalog is Catalog with every change that any node acknowledged before the call.
	NewestCatalog(ctx context.Context) *catalog.Catalog
	// Change changes the catalog. It returns when this node has the change.
	Change(ctx context.Context, c catalog.Command) error
	// Leading lists the partitions that this node leads, with their terms.
	Leading() map[uint16]uint64
	// Barrier returns when this node has applied all that was committed in a partition, and after a start also in the
	// catalog: by old topics or types, events would be passed over.
	Barrier(ctx context.Context, partition uint16) error
	// Ask sends a question to all other nodes, and returns their answers. That of a silent node is nil.
	Ask(ctx context.Context, req []byte) [][]byte
	// Key returns the key that seals secrets, nil while this node does not have it.
	Key() []byte
}

// Options configure a [Dispatcher]. Broker and Node are required.
type Options struct {
	Broker *broker.Broker
	Node   Node
	Log    *slog.Logger // nil discards
	Tracer trace.Tracer // of attempts; nil: none

	Attempted func(took time.Duration) // called after each request, with the time until its answer; nil: nobody wants to know

	// Call sends a request to [Consumers.Answer] on another node, by id. nil: there is no other node.
	Call func(ctx context.Context, node string, req []byte) ([]byte, error)
	Self string // this node's id
	// AskStorage is Node.Ask for only the nodes that can lead a partition. It may omit silent ones. nil: Node.Ask.
	AskStorage func(ctx context.Context, req []byte) [][]byte

	// CatchUp returns nil once Node.Catalog has every change acknowledged before the call. nil: it always has.
	CatchUp func(ctx context.Context) error
	// RequireCurrent returns nil if a request may be served from Node.Catalog, and otherwise the request's error, in which
	// what names the state. Unlike CatchUp, it should write nothing. nil: always, after Node.NewestCatalog.
	RequireCurrent func(ctx context.Context, what string) error
	// Formats are additional values of a webhook's format, by name. Every node needs the same ones. New copies the map.
	Formats map[string]Format

	HistoryFile string       // keeps this node's attempts and totals over a restart; "": they are in memory only
	Restarted   bool         // the node has run before, so a missing HistoryFile means that attempts are lost
	SpareBytes  func() int64 // free disk space that HistoryFile may take; nil: all
	// KnownTime is Now, but fails while this node does not know the cluster's time. It dates lost attempts. nil: Now.
	KnownTime func() (time.Time, error)

	AllowPrivate bool                      // requests may go to any address
	AllowHosts   []string                  // private hosts and CIDRs that webhooks without an owner may reach, see [CheckAllowHosts]
	AllowHTTP    bool                      // URLs may begin with http://
	NoVerify     bool                      // endpoints get events without having agreed to them
	Proxy        string                    // URL of an HTTP proxy for all requests, see [CheckProxy]; "" means none
	Origin       string                    // DNS name in WebHook-Request-Origin, see [CheckOrigin]; "" means "pushd"
	Own          func(netip.AddrPort) bool // reports whether an address is a node of the cluster: requests never go there; nil: none is
	TLS          *tls.Config               // nil: the system's roots
	Transport    http.RoundTripper         // nil: one that connects to allowed addresses only
	Connections  int                       // file descriptors for all requests, unless Transport is set; 0 means 2,048
	Now          func() time.Time
}

// Dispatcher sends events to the webhooks, for the partitions that this node leads.
type Dispatcher struct {
	options Options
	broker  *broker.Broker
	node    Node
	log     *slog.Logger
	now     func() time.Time
	formats sender.Formats
	sender  *sender.Sender
	history *attemptlog.Log
	engine  *delivery.Dispatcher
}

// New returns a dispatcher that is running.
func New(o Options) *Dispatcher {
	d := &Dispatcher{options: o, broker: o.Broker, node: o.Node, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), now: o.Now, formats: maps.Clone(o.Formats)}
	if d.now == nil {
		d.now = time.Now
	}
	if o.AskStorage == nil {
		d.options.AskStorage = o.Node.Ask
	}
	if o.CatchUp == nil {
		d.options.CatchUp = func(context.Context) error { return nil }
	}
	if o.KnownTime == nil {
		d.options.KnownTime = func() (time.Time, error) { return d.now(), nil }
	}
	d.sender = sender.New(sender.Options{
		AllowPrivate: o.AllowPrivate, AllowHTTP: o.AllowHTTP, AllowHosts: o.AllowHosts, Proxy: o.Proxy, Origin: o.Origin, Own: o.Own,
		TLS: o.TLS, Transport: o.Transport, Connections: o.Connections, Formats: d.formats, Tracer: o.Tracer, Now: d.now,
	})
	d.history = attemptlog.Open(attemptlog.Options{Path: o.HistoryFile, Expected: o.Restarted, Spare: o.SpareBytes, Log: d.log})
	d.engine = delivery.New(delivery.Options{
		Broker: o.Broker, Node: o.Node, Sender: d.sender, Edit: d.changeWebhook, Log: d.log, Now: d.now, Attempted: o.Attempted, Connections: o.Connections,
		Self: o.Self, Call: o.Call, AskStorage: d.options.AskStorage, CatchUp: d.options.CatchUp, History: d.history,
		KnownTime: d.options.KnownTime,
	})
	d.engine.Start() // it may call Edit, which needs d.engine
	return d
}

// Close ends all requests. Progress that is not replicated is lost: the next leader sends those events again. See
// [Dispatcher.Drain].
func (d *Dispatcher) Close() {
	d.engine.Close()
	d.sender.Close()
	d.history.Close()
}

// Drain prepares a planned change of leader: it begins no more requests in the partition, waits for those under way,
// and replicates their outcome. So the next leader sends nothing twice. If the leader is not changed after all, reopen
// ends the drain: requests begin again once that holds for all who have drained.
func (d *Dispatcher) Drain(ctx context.Context, partition uint16) (reopen func()) {
	return d.engine.Drain(ctx, partition)
}

// Answer answers another node's question.
func (d *Dispatcher) Answer(req []byte) ([]byte, error) { return d.engine.Answer(req) }

// current returns the catalog from which requests are served, or an error if this node may have missed a change.
func (d *Dispatcher) current(ctx context.Context) (*catalog.Catalog, error) {
	if d.options.RequireCurrent == nil {
		return d.node.NewestCatalog(ctx), nil
	}
	if err := d.options.RequireCurrent(ctx, "webhooks and consumers"); err != nil {
		return nil, err
	}
	return d.node.Catalog(), nil
}
