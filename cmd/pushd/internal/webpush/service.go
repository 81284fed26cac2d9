package webpush

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/dispatch"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/sleep"
)

// Catalog is this node's view of the cluster's catalog.
type Catalog interface {
	Current() *catalog.Catalog // may be stale
	CaughtUp() bool            // it has been current since the node started
}

// Options configure a [Service]. All but Hosts and Optional are required.
type Options struct {
	Key     *Key
	Subject string // see [CheckSubject]
	Hosts   Hosts
	Worker  string // labels this node's leases
	Log     *slog.Logger
	// Optional is set if nobody has asked for Web Push, so that a missing consumer is no mistake.
	Optional bool

	Broker   *broker.Broker
	Webhooks *dispatch.Dispatcher // has the consumers, and the rules for outbound requests
	Catalog  Catalog
	Policies api.Policies

	Now         func() time.Time // the cluster's time, or the best guess at it
	RequireTime func() error     // fails while that is only a guess
}

// Service keeps the devices of topics, and sends them their events.
type Service struct {
	o         Options
	consumers dispatch.Consumers
	transport http.RoundTripper
	devices   deviceStore
	services  *pushServices
	tally     *tally
	preparing chan struct{} // capacity 1: held while policies or a consumer are created

	// The stages of a stop, in order.
	stopPulling, stopSending, stopSettling context.CancelFunc
	stopped                                chan struct{} // closed when the workers have returned
}

// Start starts the workers. They wait until their consumers exist.
func Start(o Options) *Service {
	s := &Service{
		o: o, consumers: o.Webhooks.Consumers(), transport: o.Webhooks.Transport(), devices: deviceStore{o.Broker},
		services: newPushServices(), tally: newTally(o.Hosts.providers(), o.Log), preparing: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	var run stages
	run.settling, s.stopSettling = context.WithCancel(context.Background())
	run.sending, s.stopSending = context.WithCancel(run.settling)
	run.pulling, s.stopPulling = context.WithCancel(run.sending)
	go func() {
		defer close(s.stopped)
		var workers sync.WaitGroup
		workers.Go(func() { newWorker(s, protocol.WebPushConsumer, s.deliver).run(run) })
		workers.Go(func() { newWorker(s, protocol.WebPushRetryConsumer, s.retry).run(run) })
		workers.Go(func() { s.keepPrepared(run.pulling) })
		workers.Wait()
	}()
	return s
}

// stages are contexts that end one after another when a node stops.
type stages struct {
	pulling  context.Context // nothing new begins after it
	sending  context.Context // of requests to push services
	settling context.Context // of the writes that record their results
}

// Drain stops pulling, lets requests finish briefly, and hands the remaining work to other nodes. It returns when this
// node holds no lease, or when ctx ends. Devices can still be registered afterwards.
func (s *Service) Drain(ctx context.Context) {
	s.stopPulling()
	grace := time.AfterFunc(drainGrace, s.stopSending)
	defer grace.Stop()
	select {
	case <-s.stopped:
	case <-ctx.Done():
	}
}

// Close stops the workers at once. Their leases expire.
func (s *Service) Close() {
	s.stopSettling()
	<-s.stopped
}

// Status describes Web Push on one node. The zero value is that of a node without a key.
type Status struct {
	Key      string // a fingerprint
	Warnings []string
	Attempts map[Outcome]uint64 // since the node started
}

// Status describes the service. s may be nil.
func (s *Service) Status() Status {
	if s == nil {
		return Status{}
	}
	status := Status{Key: s.o.Key.Fingerprint(), Attempts: s.tally.counts()}
	if s.lacksConsumer() {
		status.Warnings = []string{noConsumer}
	}
	return status
}

// persist repeats a step while its error is temporary, until ctx ends. It returns the last error.
func persist(ctx context.Context, step func() error) error {
	for pause := 2 * time.Millisecond; ; pause = min(2*pause, idlePause) {
		if err := step(); err == nil || !isTemporary(err) || !sleep.For(ctx, pause/2+rand.N(pause)) {
			return err
		}
	}
}

func isTemporary(err error) bool {
	e := api.ErrorOf(err)
	return e.RetryAfter > 0 && e.Code != protocol.DiskFull && e.Code != protocol.MemoryFull
}
