package edge

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/users"
	"github.com/pushd/pushd/protocol"
)

var userSorts = []protocol.UserSort{"", protocol.SortLastSeen, protocol.SortRequests, protocol.SortPublished, protocol.SortSent}

// Users returns the first users of this node for a query, whose Node it ignores. node is the node's name. Given names,
// it looks only at the users with those.
func (s *Server) Users(node string, q protocol.UserQuery, names []string) protocol.UserList {
	s.loops.FlushUsers()
	list := s.users.List(q, names, time.Now())
	for i := range list.Users {
		list.Users[i].Nodes = []string{node}
	}
	return list
}

// listUsers serves GET /v1/users.
func (s *Server) listUsers(w http.ResponseWriter, r *http.Request) error {
	values, limit, err := api.ParsePage(r)
	if err != nil {
		return err
	}
	q := protocol.UserQuery{Sub: values.Get("sub"), Node: values.Get("node"), Sort: protocol.UserSort(values.Get("sort")), Limit: limit}
	if !slices.Contains(userSorts, q.Sort) {
		return protocol.BadRequest.Errorf("sort=%s: must be last_seen, requests, published or sent", protocol.Quote(string(q.Sort)))
	}
	if s.options.Users == nil {
		return api.WriteJSON(w, http.StatusOK, s.Users("", q, nil))
	}
	list, err := s.options.Users(r.Context(), q)
	return api.WriteAnswer(w, list, err)
}

// countRequest counts a request that a handler has served, or refused with err. Probes, preflights and the console's
// files say nothing about a user, and a loop counts the requests that read events.
func (s *Server) countRequest(t *tracker, r *http.Request, err error) {
	if isProbe(r) || r.Method == http.MethodOptions || isConsoleFile(t.route) || t.passedOn {
		return
	}
	id, named := users.Of(t.who, auth.SubjectOf(err))
	if !named {
		id = users.ID{Kind: users.Addr, Name: s.senderOf(r)}
	}
	now := time.Now()
	s.users.Visit(id, users.HTTP, now).Add(users.Counts{Requests: 1, Published: t.published.Load()}, now)
}

// isConsoleFile reports whether a browser requests a route to load the console, which it does without a credential.
func isConsoleFile(route *api.Route) bool {
	return route != nil && (route.Path == "/" || route.Path == "/pushd.js" || strings.HasPrefix(route.Path, "/console"))
}
