package inbound

import (
	"cmp"
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

// Outcome is a source's name and the result of a request. The name is "" for unknown sources.
type Outcome struct{ Source, Result string }

// results are the values of the metric's label for a known source.
var results = []string{"stored", "duplicate", "bad_signature", "too_large", "failed"}

// Service serves the sources of a node. The zero value has none.
type Service struct {
	Log *slog.Logger
	// Topic describes a topic, to tell whether the original of a duplicate is retained.
	Topic func(ctx context.Context, name string) (protocol.TopicInfo, error)
	// EventAt reads that original, to tell whether it has the same body.
	EventAt func(ctx context.Context, topic string, offset uint64) (*broker.Record, error)

	mu      sync.Mutex // guards what follows
	sources map[string]*Source
	tallies map[Outcome]*tally
	digest  [sha256.Size]byte // see digestOf
}

type tally struct {
	count  uint64
	logged time.Time
}

// SetSources replaces the sources, which must be valid. Those that remain keep their counters.
func (s *Service) SetSources(list []Source) {
	digest := digestOf(list)
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.tallies
	s.digest = digest
	s.sources, s.tallies = map[string]*Source{}, map[Outcome]*tally{}
	keep := func(o Outcome) { s.tallies[o] = cmp.Or(before[o], new(tally)) } // from 0, so that alerts see the first failure
	keep(Outcome{Result: string(protocol.NoSuchSource)})
	for _, source := range list {
		s.sources[source.Name] = &source
		for _, result := range results {
			keep(Outcome{source.Name, result})
		}
	}
}

// Requests counts the requests since the node started.
func (s *Service) Requests() map[Outcome]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := make(map[Outcome]uint64, len(s.tallies))
	for o, t := range s.tallies {
		counts[o] = t.count
	}
	return counts
}

// List describes the sources, by name and without their secrets.
func (s *Service) List() []protocol.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]protocol.Source, 0, len(s.sources))
	for _, name := range slices.Sorted(maps.Keys(s.sources)) {
		source := s.sources[name]
		list = append(list, protocol.Source{Name: name, Scheme: source.Scheme, Topic: source.Topic, Secrets: len(source.Secrets), KeepHeaders: append([]string{}, source.KeepHeaders...)})
	}
	return list
}

// Route returns the route of all sources.
func (s *Service) Route(p *api.Publishing) api.Route {
	receive := func(w http.ResponseWriter, r *http.Request) error {
		done, err := s.receive(w, r, p)
		s.record(r, done.Duplicate, err)
		return api.WriteAnswer(w, map[string]any{"id": done.ID, "duplicate": done.Duplicate}, err)
	}
	return api.Route{
		Path: "/v1/sources/{name...}", Public: true, AnyOrigin: true, Operation: protocol.OperationPublish, Source: s.describe,
		Methods: map[string]api.Handler{http.MethodPost: receive, http.MethodGet: s.probe, http.MethodOptions: s.handshake},
		Options: api.TakesAny(http.MethodPost, http.MethodGet, http.MethodOptions),
	}
}

// nameOf returns the name in a request's path, and what follows it besides slashes. That may be a secret.
func nameOf(r *http.Request) (name, rest string) {
	name, rest, _ = strings.Cut(strings.Trim(r.PathValue("name"), "/"), "/")
	return name, rest
}

func (s *Service) lookup(name string) *Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sources[name]
}

func (s *Service) source(r *http.Request) (*Source, error) {
	name, rest := nameOf(r)
	switch source := s.lookup(name); {
	case source == nil:
		return nil, protocol.NoSuchSource.Errorf("no source is named %s; add it to --sources-file on every node", protocol.Quote(name))
	case rest != "":
		return nil, protocol.NoSuchRoute.Errorf("the URL must end with /v1/sources/%s; remove what follows", name)
	default:
		return source, nil
	}
}

// describe is [api.Route.Source].
func (s *Service) describe(r *http.Request) (name, topic string) {
	name, _ = nameOf(r)
	if source := s.lookup(name); source != nil {
		topic = source.Topic
	}
	return name, topic
}

// probe responds to a provider that tests the URL with GET or HEAD.
func (s *Service) probe(w http.ResponseWriter, r *http.Request) error {
	_, err := s.source(r)
	if err != nil {
		s.record(r, false, err)
	}
	return api.WriteAnswer(w, map[string]string{"status": "ready"}, err)
}

// handshake consents to deliveries, as the CloudEvents webhook specification defines.
func (s *Service) handshake(w http.ResponseWriter, r *http.Request) error {
	if _, err := s.source(r); err != nil {
		return err
	}
	api.AllowDeliveries(w, r, "OPTIONS, POST")
	return nil
}

// readClaim checks all that can be checked without the body.
func (s *Service) readClaim(w http.ResponseWriter, r *http.Request) (*Source, claim, error) {
	source, err := s.source(r)
	if err != nil {
		return nil, claim{}, err
	}
	c, err := schemes[source.Scheme](source, r, time.Now())
	if err != nil && source.Scheme == "token" {
		w.Header().Set("WWW-Authenticate", `Basic realm="pushd"`) // some providers send the password only after a challenge
	}
	return source, c, source.explain(err)
}

func (s *Service) receive(w http.ResponseWriter, r *http.Request, p *api.Publishing) (none protocol.Published, err error) {
	if source, _, err := s.readClaim(w, r); err != nil {
		return none, err
	} else if source.Scheme == "token" { // the other schemes sign the body
		api.SenderVerified(r)
	}
	body, err := p.ReadPayload(w, r)
	if err != nil {
		return none, err
	}
	source, c, err := s.readClaim(w, r) // a reload may have removed the secret while the body arrived
	if err != nil {
		return none, err
	}
	if err := c.verify(source, body); err != nil {
		return none, source.explain(err)
	}
	publish := protocol.Publish{Event: source.event(&c, r.Header, body)}
	if err := p.Admit(nil, &publish); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), storeTimeout) // a provider that hangs up may not retry
	defer cancel()
	done, err := s.store(ctx, p.Broker, source, publish.Event, c.signedID)
	if err != nil {
		return none, errorForProvider(err)
	}
	p.CountPublished(r)
	return done, nil
}

// errorForProvider gives a temporary failure the status 503, which all providers that retry understand.
func errorForProvider(err error) error {
	switch e := api.ErrorOf(err); e.Code {
	case protocol.StoreTimeout, protocol.OutcomeUnknown:
		return protocol.OutcomeUnknown.Errorf("no quorum confirmed the event in time, so it may or may not be stored; deliver it again")
	case protocol.BacklogFull:
		return protocol.Overloaded.Errorf("%v", e)
	}
	return err
}

// record counts a request, and logs the cause of a failure.
func (s *Service) record(r *http.Request, duplicate bool, err error) {
	name, _ := nameOf(r)
	o := Outcome{name, "failed"}
	switch code := protocol.CodeOf(err); {
	case err == nil && duplicate:
		o.Result = "duplicate"
	case err == nil:
		o.Result = "stored"
	case code == protocol.NoSuchSource:
		o = Outcome{Result: string(code)}
	case code == protocol.BadSignature:
		o.Result = string(code)
	case code == protocol.PayloadTooLarge:
		o.Result = "too_large"
	}
	if s.count(o, time.Now()) && err != nil {
		s.Log.Warn("inbound webhook rejected", "source", o.Source, "result", o.Result, "err", err)
	}
}

// count reports whether the outcome is due for a log line.
func (s *Service) count(o Outcome, now time.Time) (due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tallies[o]
	if t == nil { // a reload has just removed the source
		return false
	}
	t.count++
	if due = now.Sub(t.logged) >= logPeriod; due {
		t.logged = now
	}
	return due
}
