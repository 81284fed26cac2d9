package pusher

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/socket"
)

// Options connect a [Service] to its node. All fields are required.
type Options struct {
	NodeID   string
	Broker   *broker.Broker
	Presence api.Presence
	Policies api.Policies
	Catalog  func() *catalog.Catalog
	Ready    func() error                    // nil if the node can serve clients
	ReadyFor func(probe *http.Request) error // replaces Ready, unless it is nil
	Log      *slog.Logger
	Now      func() time.Time // the clock that stamps events; nil means time.Now

	// Ask calls [Service.Answer] on all other living nodes. It returns the responses, and
	// the names of the nodes that gave none.
	Ask func(ctx context.Context, request []byte) (responses [][]byte, missing []string)
	// Joined is called when this node has a new member in a topic that [Webhooks.Record]
	// accepts. It must not block.
	Joined func()
}

// Service serves all apps on one node.
type Service struct {
	options   Options
	webhooks  Webhooks
	occupancy *occupancy
	rollCalls atomic.Int32 // calls of awaitMembers in progress

	mu   sync.Mutex // held while apps is replaced
	apps atomic.Pointer[appIndex]
}

// appIndex is immutable.
type appIndex struct{ byID, byKey map[string]*app }

// New returns a service without apps.
func New(o Options) *Service {
	s := &Service{options: o}
	s.webhooks.service, s.occupancy = s, newOccupancy(s)
	s.apps.Store(&appIndex{})
	return s
}

// SetApps replaces the apps, whose IDs and keys must be unique. It closes the connections
// that the new settings invalidate.
func (s *Service) SetApps(list []App) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, next := s.apps.Load(), &appIndex{map[string]*app{}, map[string]*app{}}
	for _, settings := range list {
		a := old.byID[settings.ID]
		if a == nil {
			a = &app{service: s, id: settings.ID, registry: newRegistry()}
		}
		a.settings.Store(&settings)
		next.byID[settings.ID], next.byKey[settings.Key] = a, a
	}
	s.apps.Store(next)
	for id, a := range old.byID {
		a.removed.Store(next.byID[id] == nil)
		for _, c := range a.registry.connections() {
			if code, reason := c.accepted.verdict(a.current()); code != 0 {
				c.post(func() { c.close(code, reason) })
			}
		}
	}
}

// Run maintains occupancy, subscription counts and retention policies until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.keepRetention(ctx) })
	s.occupancy.run(ctx)
	wg.Wait()
}

// Sockets returns the WebSocket route for the edge's options.
func (s *Service) Sockets() []socket.Route {
	return []socket.Route{{Path: "/app/{key}", Endpoint: endpoint{s}, Public: true}}
}

// Webhooks returns the part of the service that the dispatcher and the recorder use.
func (s *Service) Webhooks() *Webhooks { return &s.webhooks }

// Stats returns this node's figures by app ID.
func (s *Service) Stats() map[string]Stats {
	all := map[string]Stats{}
	for id, a := range s.apps.Load().byID {
		all[id] = a.stats()
	}
	return all
}

// app returns nil for an unknown ID.
func (s *Service) app(id string) *app { return s.apps.Load().byID[id] }
