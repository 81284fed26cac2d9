package edge

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/sse"
	"github.com/pushd/pushd/protocol"
)

func (s *Server) routeTable() api.Routes {
	o := &s.options
	return api.NewRoutes([]api.Route{
		{Path: "/", Public: true, Methods: api.On(http.MethodGet, api.Redirect("console/"))},
		{Path: "/console", Public: true, Methods: api.On(http.MethodGet, api.Redirect("console/"))},
		{Path: "/livez", Public: true, Methods: api.On(http.MethodGet, livez)},
		{Path: "/readyz", Public: true, Methods: api.On(http.MethodGet, s.readyz)},
		{Path: "/startupz", Public: true, Methods: api.On(http.MethodGet, s.startupz)},
		{Path: "/metrics", AdminTopic: "$metrics", Methods: api.OnGet(o.Metrics)},
		{Path: "/debug/{what}", AdminTopic: "$cluster", Methods: api.OnGet(o.Debug)},
		{Path: "/debug/pprof/", AdminTopic: "$cluster", Methods: api.OnGet(o.Debug)},
		{Path: "/debug/pprof/{profile}", AdminTopic: "$cluster", Methods: api.OnGet(o.Debug)},
		{Path: "/v1/events", Read: true, Operation: protocol.OperationPublish, Methods: map[string]api.Handler{http.MethodGet: s.readEvents, http.MethodPost: s.publishing.PublishBatch}},
		{Path: "/v1/topics/{topic}/events", Read: true, Operation: protocol.OperationPublish, Methods: map[string]api.Handler{http.MethodGet: s.readEvents, http.MethodPost: s.publishing.Publish}},
		{Path: "/v1/topics/{topic}/end", Operation: protocol.OperationPublish, Methods: api.On(http.MethodPost, s.publishing.End(o.Broker))},
		{Path: "/v1/tickets", Operation: protocol.OperationConnect, Methods: api.On(http.MethodPost, s.identifier.CreateTicket)},
		{Path: "/v1/rejections", AdminTopic: "$cluster", Methods: api.On(http.MethodGet, s.listRejections)},
		{Path: "/v1/cluster/restore", AdminTopic: "$cluster", Methods: api.On(http.MethodPost, s.publishing.Restore)},
	}, clientsAPI{o.Clients}.routes(), api.PresenceRoutes(o.Presence), api.TopicRoutes(cmp.Or[api.Topics](o.Topics, o.Broker)), api.ClusterRoutes(o.Cluster), api.PolicyRoutes(o.Policies), api.WebhookRoutes(o.Webhooks, s.rights.CheckSend),
		api.ConsumerRoutes(o.Consumers, s.rights.CheckSend, s.admitPull), api.RevocationRoutes(o.Revocations), s.compressor.Routes(append(api.StaticRoutes(), api.DocsRoutes(o.Docs)...)), s.addedRoutes())
}

// addedRoutes returns the routes of Options.Routes and Options.Sockets.
func (s *Server) addedRoutes() (list []api.Route) {
	if s.options.Routes != nil {
		list = s.options.Routes(&s.publishing)
	}
	for _, route := range s.options.Sockets {
		list = append(list, api.Route{Path: route.Path, Read: true, Public: route.Public, Methods: api.On(http.MethodGet, s.readEvents)})
	}
	return list
}

// ServeHTTP answers one request. A panic in a handler ends that request only.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t := &tracker{ResponseWriter: w}
	defer func() {
		reason := recover()
		if reason == nil {
			return
		}
		if reason == http.ErrAbortHandler {
			panic(reason)
		}
		s.log.Error("handler panicked", "path", r.URL.Path, "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
		if t.written {
			panic(http.ErrAbortHandler) // break the connection, so that the client does not take a part of the answer for all of it
		}
		api.WriteProblem(t, protocol.Internal.Errorf("internal error; see the node's log"))
	}()
	if err := s.dispatch(t, r); err != nil {
		s.recordRequest(r, t.who, "", err)
		api.DropBody(w, r)
		s.refuse(t, r, nil, err)
	}
}

// refuse answers with an error. who is nil if the client has not been identified.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, who *auth.Principal, err error) {
	if protocol.CodeOf(err) == protocol.Internal && r.Context().Err() == nil {
		s.log.Error("request failed", "path", r.URL.Path, "err", err)
	}
	s.metrics.Refused(api.ErrorOf(err).Code)
	if s.routes.Find(r).Reads(r) && sse.Refuse(&s.sessions, w, r, who, err) {
		return
	}
	if s.rights.HasLostRights(r, err) {
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusNoContent)
		return
	}
	api.WriteProblem(w, err)
}

func (s *Server) dispatch(w *tracker, r *http.Request) error {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if s.draining.Err() != nil {
		w.Header().Set("Connection", "close") // so that the client connects to another node
	}
	route := s.routes.Find(r)
	switch {
	case r.Method != http.MethodOptions, route != nil && route.Methods[http.MethodOptions] != nil:
	case route != nil && api.CloudHandshake(w, r, route):
		return nil
	case route != nil:
		return s.origins.Preflight(w, r, route)
	case r.Header.Get("Access-Control-Request-Method") != "":
		return s.origins.Preflight(w, r, api.NoRoute()) // so that the page can read the 404
	case r.RequestURI == "*": // a ping (RFC 9110 §9.3.7)
		w.WriteHeader(http.StatusOK)
		return nil
	}
	if route.Reads(r) {
		return s.readEvents(w, r) // a loop checks the request
	}
	if err := s.origins.Check(w, r); err != nil && (route == nil || !route.AnyOrigin) { // first, because it sets the headers that let pages read the other errors
		return err
	}
	if route == nil {
		return errNoRoute(r.URL)
	}
	h := route.Methods[r.Method]
	if h == nil {
		w.Header().Set("Allow", route.Allow())
		return protocol.MethodNotAllowed.Errorf("%s does not support %s; it supports %s", protocol.Quote(r.URL.Path), protocol.Quote(r.Method), route.Allow())
	}
	return s.unlessStarting(s.serveAuthorized(w, r, route, h))
}

// unlessStarting makes upgrade_pending a temporary error on a starting node, which does not know its peers' versions yet.
func (s *Server) unlessStarting(err error) error {
	if protocol.CodeOf(err) != protocol.UpgradePending || s.options.Health == nil || s.options.Health.Started() == nil {
		return err
	}
	return protocol.NoLeader.Errorf("this node is starting and does not know yet what all nodes support; retry, or use another node")
}

// errNoRoute names the paths that the client probably meant.
func errNoRoute(u *url.URL) error {
	first, _, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	if first == "app" || first == "apps" || u.Query().Has("auth_signature") || strings.HasSuffix(u.Path, "/terminate_connections") {
		return protocol.NoSuchRoute.Errorf("%s is not a path of the Pusher API; clients connect to /app/KEY, and requests go to /apps/ID/events, /apps/ID/batch_events, /apps/ID/channels and /apps/ID/users/USER/terminate_connections", protocol.Quote(u.Path))
	}
	return protocol.NoSuchRoute.Errorf("%s is not a path of the API; events are at /v1/topics/{topic}/events and /v1/events?topic=…, the console is at /console/", protocol.Quote(u.Path))
}

// tracker is a ResponseWriter that remembers whether the answer has begun.
type tracker struct {
	http.ResponseWriter
	written bool
	who     *auth.Principal // the client, once it is authorized
}

// WriteHeader also sets the write deadline. Otherwise the deadline of the previous
// answer would stay.
func (t *tracker) WriteHeader(status int) {
	t.written = true
	api.LimitWrite(t.ResponseWriter, loop.ResponseTimeout)
	t.ResponseWriter.WriteHeader(status)
}

func (t *tracker) Write(b []byte) (int, error) {
	t.written = true
	return t.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController reach the connection.
func (t *tracker) Unwrap() http.ResponseWriter { return t.ResponseWriter }
