package inbound

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// event returns the valid event that stores a verified request.
func (s *Source) event(c *claim, h http.Header, body []byte) protocol.Event {
	valid := func(e protocol.Event) bool {
		e.Topic = s.Topic
		return wire.CheckEvent(&e, len(body)) == nil
	}
	e := protocol.Event{Topic: s.Topic, ContentType: h.Get("Content-Type"), Data: body}
	id, kind := c.labels(e.ContentType, body)
	if !valid(e) {
		e.ContentType = "application/octet-stream"
	}
	if id != "" {
		e.ID = s.eventID(id)
	}
	if valid(protocol.Event{Type: kind}) {
		e.Type = kind
	}
	for _, name := range s.KeepHeaders {
		values := h.Values(name)
		with := append(slices.Clone(e.Headers), protocol.Header{Name: strings.ToLower(name), Value: strings.Join(values, ", ")})
		slices.SortFunc(with, func(a, b protocol.Header) int { return strings.Compare(a.Name, b.Name) })
		if values != nil && !c.isRepeatedIn(values) && valid(protocol.Event{Headers: with}) {
			e.Headers = with
		}
	}
	return e
}

// eventID returns the stored form of a provider's id. One that is too long or not printable is hashed.
func (s *Source) eventID(id string) string {
	if e := (protocol.Event{Topic: s.Topic, ID: s.Name + "/" + id}); wire.CheckEvent(&e, 0) == nil {
		return e.ID
	}
	sum := sha256.Sum256([]byte(id))
	return s.Name + "/" + hex.EncodeToString(sum[:])
}

// isRepeatedIn reports whether a header's values contain the request's credential. Gitea, for example, sends its
// signature under several names.
func (c *claim) isRepeatedIn(values []string) bool {
	return c.credential != "" && strings.Contains(strings.Join(values, ","), c.credential)
}

// labels returns the provider's id and type of an event; "" if it has none.
func (c *claim) labels(contentType string, body []byte) (id, kind string) {
	if c.fields == (bodyFields{}) {
		return c.id, c.kind
	}
	var members map[string]json.RawMessage // a struct would match names in any letter case
	if json.Unmarshal(body, &members) != nil && api.MediaOf(contentType) == "application/x-www-form-urlencoded" {
		form, _ := url.ParseQuery(string(body)) // GitHub's other content type
		_ = json.Unmarshal([]byte(form.Get("payload")), &members)
	}
	member := func(name string) (text string) {
		if name != "" {
			_ = json.Unmarshal(members[name], &text) // only a string counts
		}
		return text
	}
	id, kind = cmp.Or(c.id, member(c.fields.id)), cmp.Or(c.kind, member(c.fields.kind))
	if subkind := member(c.fields.subkind); kind != "" && subkind != "" {
		kind += "." + subkind
	}
	return id, kind
}
