package api

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// Revocations stores the cluster's revocations. A key is a revocation with only its subject or token ID.
type Revocations interface {
	// Add stores revocations, and returns those in effect for the same keys.
	Add(ctx context.Context, list []protocol.Revocation) ([]protocol.Revocation, error)
	// Find returns the revocation of a key, if there is one.
	Find(ctx context.Context, key protocol.Revocation) ([]protocol.Revocation, error)
	// List returns the revocations that follow a key, which may be zero.
	List(ctx context.Context, after protocol.Revocation, limit int) ([]protocol.Revocation, error)
	Delete(ctx context.Context, key protocol.Revocation) error
	// ClusterTime is a [Clock].
	ClusterTime() (time.Time, error)
}

type revocationsAPI struct{ Revocations }

// RevocationRoutes returns the route of revocations, which returns 404 if store is nil. Keys are parameters,
// because proxies and browsers rewrite path segments such as ".." and "a%2Fb".
func RevocationRoutes(store Revocations) []Route {
	a := revocationsAPI{store}
	methods := map[string]Handler{http.MethodPost: a.create, http.MethodGet: a.list, http.MethodDelete: a.delete}
	if store == nil {
		for method := range methods {
			methods[method] = func(http.ResponseWriter, *http.Request) error {
				return protocol.NoSuchRoute.Errorf("this server does not store revocations")
			}
		}
	}
	return []Route{{Path: "/v1/revocations", AdminTopic: protocol.RevocationsTopic, Methods: methods, Options: map[string]Options{
		http.MethodPost:   {Body: fieldsOf[protocol.Revocation]()},
		http.MethodGet:    {Query: []string{"sub", "jti", "after", "limit"}},
		http.MethodDelete: {Query: []string{"sub", "jti"}},
	}}}
}

// create serves POST /v1/revocations. iat has whole seconds, so the cut-off is the next second. Acting
// only then ensures that the token which a disconnected client fetches next is valid.
func (a revocationsAPI) create(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(w, r, maxRevocationBody)
	if err != nil {
		return err
	}
	now, err := a.ClusterTime()
	if err != nil {
		return err
	}
	began := time.Now()
	list, batch, err := parseRevocations(body, now)
	if err != nil {
		return err
	}
	for _, item := range list {
		time.Sleep(min(item.Before.Sub(now)-time.Since(began), maxCutOffAhead))
	}
	if err := PrincipalOf(r).Recheck(time.Now()); err != nil {
		return err
	}
	stored, err := a.Add(context.WithoutCancel(r.Context()), list) // a logout handler may not wait for the response
	switch {
	case err != nil:
		return err
	case batch:
		return WriteJSON(w, http.StatusCreated, revocationList(stored))
	case len(stored) == 0: // expired meanwhile
		stored = list
	}
	return WriteJSON(w, http.StatusCreated, stored[0])
}

// list serves GET /v1/revocations?limit=&after=, or ?sub= or ?jti=.
func (a revocationsAPI) list(w http.ResponseWriter, r *http.Request) error {
	q, limit, err := ParsePage(r)
	if err != nil {
		return err
	}
	if q.Has("sub") || q.Has("jti") {
		key, err := revocationKey(q)
		if err != nil {
			return err
		}
		found, err := a.Find(r.Context(), key)
		return WriteAnswer(w, revocationList(found), err)
	}
	after, err := parseRevocationCursor(q.Get("after"))
	if err != nil {
		return err
	}
	found, err := a.List(r.Context(), after, limit+1)
	page := revocationList(found)
	if len(found) > limit {
		page.Revocations, page.Next = found[:limit], revocationCursor(found[limit-1])
	}
	return WriteAnswer(w, page, err)
}

// delete serves DELETE /v1/revocations?sub= or ?jti=.
func (a revocationsAPI) delete(w http.ResponseWriter, r *http.Request) error {
	key, err := revocationKey(r.URL.Query())
	if err != nil {
		return err
	}
	return WriteDone(w, a.Delete(r.Context(), key))
}

func revocationList(list []protocol.Revocation) protocol.RevocationList {
	return protocol.RevocationList{Revocations: append([]protocol.Revocation{}, list...)}
}

func revocationKey(q url.Values) (protocol.Revocation, error) {
	key := protocol.Revocation{Subject: q.Get("sub"), TokenID: q.Get("jti")}
	if len(q["sub"])+len(q["jti"]) != 1 {
		return key, protocol.BadRequest.Errorf("specify exactly one parameter sub or jti, such as /v1/revocations?sub=ann")
	}
	return key, checkRevocationKey(key)
}

func revocationCursor(last protocol.Revocation) string {
	if last.Subject != "" {
		return "sub." + base64.RawURLEncoding.EncodeToString([]byte(last.Subject))
	}
	return "jti." + base64.RawURLEncoding.EncodeToString([]byte(last.TokenID))
}

func parseRevocationCursor(text string) (key protocol.Revocation, err error) {
	if text == "" {
		return key, nil
	}
	claim, encoded, _ := strings.Cut(text, ".")
	id, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil {
		key, err = revocationKey(url.Values{claim: {string(id)}})
	}
	if err != nil {
		return key, protocol.BadRequest.Errorf("after=%s: must be the value of next in the previous page", protocol.Quote(text))
	}
	return key, nil
}
