package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// Policies stores the policies of topic patterns. Get and Delete return
// [protocol.NoSuchPolicy] for a pattern that has none.
type Policies interface {
	List(ctx context.Context) ([]protocol.Policy, error)
	Get(ctx context.Context, pattern string) (protocol.Policy, error)
	Put(ctx context.Context, p protocol.Policy) error
	Delete(ctx context.Context, pattern string) error
}

type policiesAPI struct{ Policies }

// PolicyRoutes returns the routes below /v1/policies.
func PolicyRoutes(p Policies) []Route {
	a := policiesAPI{p}
	return []Route{
		{Path: "/v1/policies", AdminTopic: "$policies", Methods: On(http.MethodGet, a.list), Options: Takes(http.MethodGet)},
		{
			Path: "/v1/policies/{pattern}", AdminTopic: "$policies", Methods: map[string]Handler{http.MethodGet: a.get, http.MethodPut: a.put, http.MethodDelete: a.delete},
			Options: map[string]Options{http.MethodGet: {}, http.MethodPut: {Body: fieldsOf[protocol.Policy]()}, http.MethodDelete: {}},
		},
	}
}

// list answers GET /v1/policies.
func (a policiesAPI) list(w http.ResponseWriter, r *http.Request) error {
	list, err := a.List(r.Context())
	if list == nil {
		list = []protocol.Policy{}
	}
	return WriteAnswer(w, protocol.PolicyList{Policies: list}, err)
}

// get answers GET /v1/policies/{pattern}.
func (a policiesAPI) get(w http.ResponseWriter, r *http.Request) error {
	pattern, err := patternOf(r)
	if err != nil {
		return err
	}
	policy, err := a.Get(r.Context(), pattern)
	return WriteAnswer(w, policy, err)
}

// put handles PUT /v1/policies/{pattern}. An omitted field gets its default.
func (a policiesAPI) put(w http.ResponseWriter, r *http.Request) error {
	pattern, err := patternOf(r)
	if err != nil {
		return err
	}
	body, err := readBody(w, r, maxPolicyBody)
	if err != nil {
		return err
	}
	change, err := parsePolicy(body, pattern)
	if err != nil {
		return err
	}
	policy, err := a.resolve(r.Context(), pattern, change)
	if err != nil {
		return err
	}
	return WriteAnswer(w, policy, a.Put(r.Context(), policy))
}

// delete answers DELETE /v1/policies/{pattern}.
func (a policiesAPI) delete(w http.ResponseWriter, r *http.Request) error {
	pattern, err := patternOf(r)
	if err != nil {
		return err
	}
	return WriteDone(w, a.Delete(r.Context(), pattern))
}

func patternOf(r *http.Request) (string, error) {
	pattern := r.PathValue("pattern")
	_, err := protocol.ParseSelector(pattern)
	return pattern, err
}

// resolve returns the policy to store. Listing the policies takes a round trip to the
// catalog's leader, so it is skipped for a change that is valid under any limits.
func (a policiesAPI) resolve(ctx context.Context, pattern string, change retention.Change) (protocol.Policy, error) {
	blank := protocol.Policy{Pattern: pattern}
	if policy, err := change.Apply(blank, retention.Limits{Age: retention.UnlimitedAge, Events: retention.UnlimitedCount, Bytes: retention.UnlimitedCount}); err == nil {
		return policy, nil
	}
	list, err := a.List(ctx)
	if err != nil {
		return blank, err
	}
	return change.Apply(blank, retention.LimitsOf(retention.Inherit(list, pattern)))
}

func parsePolicy(body []byte, pattern string) (change retention.Change, err error) {
	const like = `{"max_age":"24h","max_events":10000,"max_bytes":67108864,"presence":"on"}`
	var v *struct {
		Pattern   string          `json:"pattern"`
		MaxAge    json.RawMessage `json:"max_age"`
		MaxEvents json.RawMessage `json:"max_events"`
		MaxBytes  json.RawMessage `json:"max_bytes"`
		Presence  string          `json:"presence"`
		WhenFull  string          `json:"when_full"`
	}
	if err := decodeStrict(body, &v, "the policy", like); err != nil {
		return change, err
	}
	if v == nil {
		return change, protocol.BadJSON.Errorf("the policy is null; it must be an object like %s", like)
	}
	if v.Pattern != "" && v.Pattern != pattern {
		return change, protocol.BadRequest.Errorf("the policy names pattern %s, but the path says %s", protocol.Quote(v.Pattern), protocol.Quote(pattern))
	}
	return retention.Change{
		MaxAge: limitText(v.MaxAge, "null"), MaxEvents: limitText(v.MaxEvents, "0"), MaxBytes: limitText(v.MaxBytes, "0"), Presence: v.Presence, WhenFull: v.WhenFull,
	}, nil
}

// limitText returns a limit as it would be written in a flag, or "" if it is absent.
// zero is the result for null or an empty string, which the author may mean as "no limit".
func limitText(value json.RawMessage, zero string) string {
	var text string
	if len(value) == 0 {
		return ""
	}
	if json.Unmarshal(value, &text) == nil {
		return cmp.Or(text, zero)
	}
	if n, err := strconv.ParseFloat(string(value), 64); err == nil && bytes.ContainsAny(value, ".eE") {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return string(value)
}
