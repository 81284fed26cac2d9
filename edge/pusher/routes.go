package pusher

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

// request is an HTTP request with a valid signature.
type request struct {
	*http.Request
	app        *app
	publishing *api.Publishing
	parameters parameters
	body       []byte
}

// object is a JSON object. The PHP SDK needs an empty one to be {}, never null or [].
type object = map[string]any

// Routes returns the HTTP routes. It has the type of the edge's option.
func (s *Service) Routes(p *api.Publishing) []api.Route {
	signed := func(method, path string, serve func(*request) (object, error)) api.Route {
		return api.Route{Path: path, Public: true, AnyOrigin: true, Methods: api.On(method, s.handler(p, serve)), Options: api.TakesAny(method)}
	}
	publish := func(path string, serve func(*request) (object, error)) api.Route {
		route := signed(http.MethodPost, path, serve)
		route.Operation = protocol.OperationPublish
		return route
	}
	return []api.Route{
		publish("/apps/{app}/events", (*request).trigger),
		publish("/apps/{app}/batch_events", (*request).triggerBatch),
		signed(http.MethodGet, "/apps/{app}/channels", (*request).channels),
		signed(http.MethodGet, "/apps/{app}/channels/{channel}", (*request).channel),
		signed(http.MethodGet, "/apps/{app}/channels/{channel}/users", (*request).users),
		signed(http.MethodPost, "/apps/{app}/users/{user...}/terminate_connections", (*request).terminate), // SDKs do not escape slashes
		signed(http.MethodGet, "/apps/{app}/connections", (*request).connections),
		{Path: "/up", Public: true, AnyOrigin: true, Methods: api.On(http.MethodGet, s.up), Options: api.TakesAny(http.MethodGet)},
		{Path: "/v1/pusher/apps", AdminTopic: "$cluster", Methods: api.On(http.MethodGet, s.listApps), Options: api.Takes(http.MethodGet)},
	}
}

func (s *Service) handler(p *api.Publishing, serve func(*request) (object, error)) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		a := s.app(r.PathValue("app"))
		if a == nil {
			return errUnknownApp(r.PathValue("app"))
		}
		var response object
		signed := &request{Request: r, app: a, publishing: p}
		err := signed.verify(w)
		if err == nil {
			response, err = serve(signed)
		}
		if err != nil {
			a.errors.Add(1)
		}
		return api.WriteAnswer(w, response, err)
	}
}

func errUnknownApp(id string) error {
	return protocol.BadToken.Errorf("no app has the ID %s; configure it on every node with --pusher-app", protocol.Quote(id))
}

// authorize checks the signature against the app's present settings.
func (r *request) authorize() (err error) {
	settings := r.app.current()
	if settings == nil {
		return errUnknownApp(r.app.id)
	}
	if r.parameters, err = settings.checkRequest(r.Method, r.URL, time.Now()); err == nil && settings.Disabled {
		err = protocol.Forbidden.Errorf("app %s is disabled", settings.ID)
	}
	return err
}

// verify checks the signature and reads the body.
func (r *request) verify(w http.ResponseWriter) (err error) {
	settings := r.app.current()
	if err := r.authorize(); err != nil {
		return err
	}
	api.SenderVerified(r.Request)
	if r.ContentLength > maxBodyBytes {
		return api.TooLarge(maxBodyBytes)
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(api.BodyTimeout)) // all of the edge's writers support it
	if r.body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes)); err != nil {
		if e := api.ErrorOf(err); e.Code != protocol.Internal {
			return e
		}
		return protocol.BadRequest.Errorf("the request body is incomplete: %v", err)
	}
	_ = control.SetReadDeadline(time.Time{})
	if r.app.current() != settings { // the apps were reloaded while the body arrived
		if err := r.authorize(); err != nil {
			return err
		}
	}
	return r.parameters.checkBody(r.body)
}

// up is the health check of Laravel Reverb.
func (s *Service) up(w http.ResponseWriter, r *http.Request) error {
	ready := s.options.Ready
	if s.options.ReadyFor != nil {
		ready = func() error { return s.options.ReadyFor(r) }
	}
	if ready() != nil {
		return protocol.NoLeader.Errorf("this node is not ready; GET /readyz reports why")
	}
	return api.WriteJSON(w, http.StatusOK, object{"health": "OK"})
}

// listApps serves GET /v1/pusher/apps: this node's apps with the figures of all nodes.
func (s *Service) listApps(w http.ResponseWriter, r *http.Request) error {
	total, missing := s.survey(r.Context(), question{Stats: true, partial: true})
	apps, list := s.apps.Load().byID, []object{}
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		a := apps[id].settings.Load()
		list = append(list, object{
			"id": id, "key": a.Key, "enabled": !a.Disabled, "store": !a.Ephemeral, "client_events": !a.NoClientEvents,
			"subscription_count": a.SubscriptionCount, "max_connections": a.MaxConnections, "origins": append([]string{}, a.Origins...),
			"stats": total.Stats[id],
		})
	}
	return api.WriteJSON(w, http.StatusOK, object{"apps": list, "missing": append([]string{}, missing...)})
}
