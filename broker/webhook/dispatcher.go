package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/egress"
	"github.com/pushd/pushd/broker/internal/pulls"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/internode"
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
	// Protocol returns the peer protocol version that all nodes speak. nil: that of this build.
	Protocol func() uint8
	// Upgraded reports whether every node supports type patterns, the verify field and concurrent replays. nil: by Protocol.
	Upgraded func() bool
	// Applications reports whether every node supports owners and registered formats. nil: by Protocol.
	Applications func() bool
	// Formats are additional values of a webhook's format, by name. Every node needs the same ones.
	Formats map[string]Format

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
	options   Options
	broker    *broker.Broker
	node      Node
	log       *slog.Logger
	now       func() time.Time
	guard     egress.Guard
	formats   formats
	confirmer confirmer

	redelivered atomic.Bool // this node has run a reader of dead letters
	pulls       *pulls.Router
	transport   http.RoundTripper
	connections *egress.Pool // of transport and adminTransport

	allowed        egress.AllowList
	adminTransport http.RoundTripper // for webhooks without an owner, so that no owner reuses their connections; nil: transport

	running context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup

	syncing sync.Mutex // held by sync, so that an older catalog never replaces a newer one; taken before mu

	mu        sync.Mutex // guards what follows, and endpoints, readers and leaderships
	closed    bool
	catalog   *catalog.Catalog // the endpoints were made from it
	keyed     bool             // and this node had the key for their secrets
	sharing   bool             // every node splits streams
	endpoints map[string]*endpoint
	hosts     map[string]*host
	led       map[uint16]*leadership
	ready     []*endpoint // endpoints that may have something to send; each is in it once
	sleeping  map[*endpoint]int64
	capacity  *capacity
	borrower  borrower
	logged    int
	warned    time.Time // of ErrNoConnection
	verifying map[string]*verification
	census    census
	counters  Stats // those that count since this node started
}

// New returns a dispatcher that is running.
func New(o Options) *Dispatcher {
	d := &Dispatcher{
		options: o, broker: o.Broker, node: o.Node, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), now: o.Now, formats: o.Formats,
		endpoints: map[string]*endpoint{}, hosts: map[string]*host{}, led: map[uint16]*leadership{},
		catalog: &catalog.Catalog{}, sleeping: map[*endpoint]int64{}, verifying: map[string]*verification{},
		capacity: newCapacity(o.Connections), borrower: borrower{name: rand.Text(), endpoints: map[*endpoint]bool{}},
	}
	if d.now == nil {
		d.now = time.Now
	}
	if o.AskStorage == nil {
		d.options.AskStorage = o.Node.Ask
	}
	if o.CatchUp == nil {
		d.options.CatchUp = func(context.Context) error { return nil }
	}
	if o.Upgraded == nil {
		d.options.Upgraded = func() bool { return internode.Level(o.Protocol).Has(internode.WebhookOptions) }
	}
	if o.Applications == nil {
		d.options.Applications = func() bool { return internode.Level(o.Protocol).Has(internode.WebhookOwners) }
	}
	d.confirmer = confirmer{d: d, turn: make(chan struct{}, 1)}
	d.guard = egress.Guard{Private: o.AllowPrivate, Own: o.Own}
	d.options.Origin = cmp.Or(input.Trim(o.Origin), origin)
	d.connections = egress.NewPool(o.Connections)
	d.transport = d.newTransport(d.guard)
	if len(o.AllowHosts) > 0 {
		d.allowed, _ = egress.ParseAllowList(o.AllowHosts) // an invalid entry allows nothing
		d.adminTransport = d.newTransport(d.guardOf(""))
	}
	d.pulls = pulls.New(pulls.Options{Self: o.Self, Call: o.Call, Catalog: o.Node.Catalog, Leader: o.Broker.Leader, Serve: d.serveLease})
	d.running, d.stop = context.WithCancel(context.Background())
	broker.SetRewind(d.broker, d.rewind)
	d.wg.Go(d.run)
	return d
}

// Close ends all requests. Progress that is not replicated is lost: the next leader sends those events again. See
// [Dispatcher.Drain].
func (d *Dispatcher) Close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.stop()
	d.pulls.Close()
	d.wg.Wait()
	for _, transport := range []http.RoundTripper{d.transport, d.adminTransport} {
		if t, ok := transport.(interface{ CloseIdleConnections() }); ok {
			t.CloseIdleConnections()
		}
	}
}

// spawn runs f in a goroutine that Close waits for. d.mu is held.
func (d *Dispatcher) spawn(f func()) {
	if !d.closed {
		d.wg.Go(f)
	}
}

// run looks at the leaderships, the catalog and the time again and again. It does so rarely while there are no
// webhooks, since each look wakes an idle node.
func (d *Dispatcher) run() {
	swept := d.now()
	for pause := pollPeriod; broker.Pause(d.running, pause); {
		d.sync()
		d.verifyDue()
		d.wakeSleepers()
		if now := d.now(); now.Sub(swept) >= sweepPeriod {
			swept = now
			d.mu.Lock()
			d.spawn(d.sweep)
			d.mu.Unlock()
		}
		if pause = pollPeriod; len(d.node.Catalog().Webhooks) == 0 {
			pause = idlePeriod
		}
	}
}

// enqueue notes that an endpoint may have something to send. d.mu is held.
func (d *Dispatcher) enqueue(e *endpoint) {
	if e.pull != nil {
		d.announce(e)
		return
	}
	if e.queued || !e.active() {
		return
	}
	e.queued = true
	delete(d.sleeping, e)
	d.ready = append(d.ready, e)
}

// pump starts requests while there is something to send. d.mu is held.
func (d *Dispatcher) pump() {
	for {
		j, ok := d.next()
		if !ok {
			return
		}
		d.spawn(func() { d.work(j) })
	}
}

// next returns the next event to send. Endpoints take turns. d.mu is held.
func (d *Dispatcher) next() (job, bool) {
	if d.closed {
		return job{}, false
	}
	now := d.now()
	for e := d.nextEndpoint(now); e != nil; e = d.nextEndpoint(now) {
		if j, ok := d.start(e, now); ok {
			d.enqueue(e)
			return j, true
		}
	}
	return job{}, false
}

// nextEndpoint takes the endpoint whose turn it is. Those that have waited for a slot come first. d.mu is held.
func (d *Dispatcher) nextEndpoint(now time.Time) *endpoint {
	if e := d.capacity.nextWaiting(now); e != nil || len(d.ready) == 0 {
		return e
	}
	e := d.ready[0]
	d.ready[0] = nil
	d.ready, e.queued = d.ready[1:], false
	return e
}

// start begins a request to an endpoint, if it may have one now. d.mu is held.
func (d *Dispatcher) start(e *endpoint, now time.Time) (job, bool) {
	if !e.active() || e.inFlight >= e.allowed() {
		return job{}, false // a request that ends enqueues the endpoint again
	}
	if !d.mayStart(e, now) {
		d.readAhead(e)
		return job{}, false
	}
	needs := d.capacity.claimOf(e, now)
	if full := needs.blocker(e); full != nil {
		d.capacity.wait(e, full)
		return job{}, false
	}
	d.capacity.stopWaiting(e)
	n, it := e.nextItem(now)
	d.readAhead(e)
	if it == nil {
		d.sleepUntil(e, e.due())
		return job{}, false
	}
	e.bucket.use()
	if e.inFlight++; e.inFlight == 1 {
		e.latency.since = now
	}
	e.quota.notePeak(e.inFlight, now)
	n.lead.inFlight++
	j := job{reader: n, item: it, ctx: n.lead.ctx, endpoint: e, to: e.target, attempt: it.Tries, replay: n.until != 0, gaps: len(e.gaps) > 0}
	d.acquire(&j, needs)
	return j, true
}

// mayStart reports whether an endpoint has unsent events, and its own limits allow a request. d.mu is held.
func (d *Dispatcher) mayStart(e *endpoint, now time.Time) bool {
	concurrency := e.applyQuota(d.catalog.Routing(), now)
	if !slices.ContainsFunc(e.readers, func(n *reader) bool { return len(n.Ready)+len(n.Waiting) > 0 }) {
		return false
	}
	if at := e.pausedUntil(now); at != 0 {
		d.sleepUntil(e, at)
		return false
	}
	if at := e.bucket.ready(); at != 0 || e.inFlight >= concurrency {
		d.sleepUntil(e, at)
		d.noteLimited(e, now)
		return false
	}
	return true
}

// sleepUntil has an endpoint enqueued by a time in milliseconds since 1970, unless that is 0. d.mu is held.
func (d *Dispatcher) sleepUntil(e *endpoint, at int64) {
	if at != 0 {
		d.sleeping[e] = min(cmp.Or(d.sleeping[e], at), at)
	}
}

// readAhead fills the readers of an endpoint. d.mu is held.
func (d *Dispatcher) readAhead(e *endpoint) {
	for _, n := range e.readers {
		if e.breaker.rejecting {
			n.Unfold()
		}
		d.readOn(n)
	}
}

// wakeSleepers enqueues the endpoints whose time has come, and starts the expiry passes that are due.
func (d *Dispatcher) wakeSleepers() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.led {
		l.expirer.startIfDue(time.Now())
	}
	now := d.now().UnixMilli()
	for e, at := range d.sleeping {
		if at <= now {
			delete(d.sleeping, e)
			d.enqueue(e)
		}
	}
	d.pump()
}

// work sends one event and then whatever is next: the goroutine has room for another request.
func (d *Dispatcher) work(j job) {
	for ok := true; ok; {
		record, r := d.attempt(j)
		d.finish(j, record, r)
		d.mu.Lock()
		j, ok = d.next()
		d.pump()
		d.mu.Unlock()
	}
}
