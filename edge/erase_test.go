package edge

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

const eraseFirst = `{"epoch":1,"offsets":[1]}`

func TestAnErasedEventKeepsItsPlaceOnEveryTransport(t *testing.T) {
	s := newSite(t)
	s.do(http.MethodPost, "/v1/topics/a/events?id=x&type=secret&header.note=secret", "secret").want(http.StatusCreated)
	s.publishText("a", "kept")
	before := s.get("/v1/events?topic=a&after=earliest").page().Events[0]
	for range 2 {
		s.do(http.MethodPost, "/v1/topics/a/erase", eraseFirst).want(http.StatusNoContent)
	}
	s.do(http.MethodPost, "/v1/topics/a/events?id=x", "secret").want(http.StatusOK)
	s.do(http.MethodPost, "/v1/topics/a/end", "secret", "If-Match", `"2"`).want(http.StatusCreated)
	s.do(http.MethodPost, "/v1/topics/a/erase", `{"epoch":1,"offsets":[3,3]}`).want(http.StatusNoContent)
	events := s.get("/v1/events?topic=a&after=earliest").page().Events
	if e := events[0]; e.Type != protocol.ErasedType || string(e.Data) != "{}" || e.ID != "x" || !e.Time.Equal(before.Time) || e.Cursor != before.Cursor || !events[2].End {
		t.Errorf("got %+v, want a placeholder for %+v, and the end", events, before)
	}
	for name, read := range urlReads {
		if got := read(s, "topic=a&after=earliest"); strings.Contains(got, "secret") || !strings.Contains(got, "{}") {
			t.Errorf("%s: got %q, want a placeholder", name, got)
		}
	}
}

func TestABadErasureErasesNothing(t *testing.T) {
	s := newSite(t)
	s.publishText("a", "kept")
	for _, body := range []string{
		"", "{}", "[1]", `{"epoch":1}`, `{"offsets":[1]}`, `{"epoch":1,"offsets":[]}`, `{"epoch":1,"offset":1}`, `{"epoch":1,"offsets":[1,0]}`,
		`{"epoch":1,"offsets":[1,2]}`, `{"epoch":1,"offsets":[1,-1]}`, `{"epoch":1,"offsets":[1,null]}`, `{"epoch":1,"offsets":[1.5]}`,
		`{"epoch":1,"offsets":[1],"dry_run":true}`, `{"epoch":1,"offsets":[1` + strings.Repeat(",1", protocol.MaxEraseOffsets) + `]}`,
	} {
		s.do(http.MethodPost, "/v1/topics/a/erase", body).want(http.StatusBadRequest)
	}
	s.do(http.MethodPost, "/v1/topics/a/erase", `{"epoch":2,"offsets":[1]}`).wantProblem(protocol.EventsGone)
	for topic, code := range map[string]protocol.Code{"b": protocol.NoSuchTopic, "*": protocol.BadTopic, "$webhook.state": protocol.Forbidden, "$consumer.dead.x": protocol.NoSuchTopic} {
		s.do(http.MethodPost, "/v1/topics/"+topic+"/erase", eraseFirst).wantProblem(code)
	}
	wantTexts(t, s.get("/v1/events?topic=a&after=earliest").page().Events, "kept")
}

func TestOnlyEraseOrAdminErasesAndDeletes(t *testing.T) {
	for _, c := range []struct {
		pattern, permission string
		change, describe    int
	}{
		{"**", "*", http.StatusForbidden, http.StatusForbidden},
		{"t.other.**", "erase", http.StatusForbidden, http.StatusForbidden},
		{"t.acme.**", "erase", http.StatusNoContent, http.StatusForbidden},
		{"$topics", "admin", http.StatusNoContent, http.StatusOK},
	} {
		t.Run(fmt.Sprint(c.pattern, "=", c.permission), func(t *testing.T) {
			const path = "/v1/topics/t.acme.x"
			s, who := newGuarded(t, ""), bearer(token(t, ann(map[string][]string{c.pattern: {c.permission}, "t.*.*": {"pub"}})))
			s.do(http.MethodPost, path+"/events", "1", who...).want(http.StatusCreated)
			s.do(http.MethodGet, path, "", who...).want(c.describe)
			if c.change == http.StatusForbidden { // the permission is checked before the options
				s.do(http.MethodDelete, path+"?dry_run=1", `{"x":1}`, who...).want(c.change)
			}
			s.do(http.MethodPost, path+"/erase", eraseFirst, who...).want(c.change)
			s.do(http.MethodDelete, path, "", who...).want(c.change)
		})
	}
}
