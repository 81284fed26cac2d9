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
	// Put stores exactly this policy, and Edit the one that a user's request resolves to.
	Put(ctx context.Context, p protocol.Policy) error
	Edit(ctx context.Context, e retention.Edit) (protocol.Policy, error)
	Delete(ctx context.Context, pattern string) error
	Preview(ctx context.Context, edits []retention.Edit) (protocol.PolicyPreview, error)
}

type policiesAPI struct{ Policies }

// PolicyRoutes returns the routes below /v1/policies, and that of their previews.
func PolicyRoutes(p Policies) []Route {
	a, fields := policiesAPI{p}, Options{Body: fieldsOf[protocol.Policy]()}
	return []Route{
		{Path: "/v1/policies", AdminTopic: "$policies", Methods: On(http.MethodGet, a.list), Options: Takes(http.MethodGet)},
		{
			Path: "/v1/policies/{pattern}", AdminTopic: "$policies",
			Methods: map[string]Handler{http.MethodGet: a.get, http.MethodPut: a.edit(retention.Put), http.MethodPatch: a.edit(retention.Patch), http.MethodDelete: a.delete},
			Options: map[string]Options{http.MethodGet: {}, http.MethodPut: fields, http.MethodPatch: fields, http.MethodDelete: {}},
		},
		{
			Path: "/v1/policy-previews", AdminTopic: "$policies", ChangesNothing: true, Methods: On(http.MethodPost, a.preview),
			Options: TakesBody(http.MethodPost, fieldsOf[protocol.PolicyChanges]()...),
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

// edit returns the handler of PUT or PATCH /v1/policies/{pattern}.
func (a policiesAPI) edit(kind retention.Kind) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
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
		policy, err := a.Edit(r.Context(), retention.Edit{PolicyChange: change, Kind: kind})
		return WriteAnswer(w, policy, err)
	}
}

// preview handles POST /v1/policy-previews.
func (a policiesAPI) preview(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(w, r, maxPreviewBody)
	if err != nil {
		return err
	}
	edits, err := parseEdits(body)
	if err != nil {
		return err
	}
	preview, err := a.Preview(r.Context(), edits)
	return WriteAnswer(w, preview, err)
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

// policyBody is a policy as a client writes it. Each limit is a number or a string.
type policyBody struct {
	Pattern   string          `json:"pattern"`
	MaxAge    json.RawMessage `json:"max_age"`
	MaxEvents json.RawMessage `json:"max_events"`
	MaxBytes  json.RawMessage `json:"max_bytes"`
	Presence  string          `json:"presence"`
	WhenFull  string          `json:"when_full"`
}

func (v *policyBody) change() protocol.PolicyChange {
	return protocol.PolicyChange{
		Pattern: v.Pattern, Presence: v.Presence, WhenFull: v.WhenFull,
		MaxAge: limitText(v.MaxAge, "null"), MaxEvents: limitText(v.MaxEvents, "0"), MaxBytes: limitText(v.MaxBytes, "0"),
	}
}

func parsePolicy(body []byte, pattern string) (change protocol.PolicyChange, err error) {
	const like = `{"max_age":"24h","max_events":10000,"max_bytes":67108864,"presence":"on"}`
	var v *policyBody
	if err := decodeStrict(body, &v, "the policy", like); err != nil {
		return change, err
	}
	if v == nil {
		return change, protocol.BadJSON.Errorf("the policy is null; it must be an object like %s", like)
	}
	if v.Pattern != "" && v.Pattern != pattern {
		return change, protocol.BadRequest.Errorf("the policy names pattern %s, but the path says %s", protocol.Quote(v.Pattern), protocol.Quote(pattern))
	}
	v.Pattern = pattern
	return v.change(), nil
}

// parseEdits decodes a [protocol.PolicyChanges].
func parseEdits(body []byte) (edits []retention.Edit, err error) {
	const like = `{"put":[{"pattern":"orders.**","max_events":100}],"delete":["audit.**"]}`
	var v struct {
		Put    []policyBody `json:"put"`
		Patch  []policyBody `json:"patch"`
		Delete []string     `json:"delete"`
	}
	if err := decodeStrict(body, &v, "the changes", like); err != nil {
		return nil, err
	}
	if n := len(v.Put) + len(v.Patch) + len(v.Delete); n == 0 || n > maxPreviewEdits {
		return nil, protocol.BadRequest.Errorf("a preview takes 1 to %d changes, such as %s; got %d", maxPreviewEdits, like, n)
	}
	for _, p := range v.Put {
		edits = append(edits, retention.Edit{PolicyChange: p.change(), Kind: retention.Put})
	}
	for _, p := range v.Patch {
		edits = append(edits, retention.Edit{PolicyChange: p.change(), Kind: retention.Patch})
	}
	for _, pattern := range v.Delete {
		edits = append(edits, retention.Edit{PolicyChange: protocol.PolicyChange{Pattern: pattern}, Kind: retention.Delete})
	}
	return edits, checkPatterns(edits)
}

func checkPatterns(edits []retention.Edit) error {
	seen := map[string]bool{}
	for _, e := range edits {
		if _, err := protocol.ParseSelector(e.Pattern); err != nil {
			return err
		}
		if seen[e.Pattern] {
			return protocol.BadRequest.Errorf("pattern %s has two changes; send one", protocol.Quote(e.Pattern))
		}
		seen[e.Pattern] = true
	}
	return nil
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
