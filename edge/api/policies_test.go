package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

type policyStore struct {
	Policies
	stored *protocol.Policy
}

func (s *policyStore) Edit(_ context.Context, e retention.Edit) (protocol.Policy, error) {
	p, err := e.Resolve([]protocol.Policy{{Pattern: "log.**", MaxAge: "720h", MaxEvents: 1e6, MaxBytes: 1e9}}, true)
	if err == nil {
		s.stored = &p
	}
	return p, err
}

func (*policyStore) Preview(_ context.Context, edits []retention.Edit) (protocol.PolicyPreview, error) {
	return protocol.PolicyPreview{FirstTopic: fmt.Sprint(edits)}, nil
}

func call(routes []Route, r *http.Request) (string, error) {
	w := httptest.NewRecorder()
	err := NewRoutes(routes).Find(r).Methods[r.Method](w, r)
	return w.Body.String(), err
}

func TestPolicyBodies(t *testing.T) {
	for _, c := range []struct {
		target, body string
		stored       bool
		want         string
	}{
		{"log.b", `{"max_events":0}`, false, "unlimited"},
		{"log.**", `{"max_bytes":"0MB"}`, false, "unlimited"},
		{"*.b", `{"max_events":0.0}`, false, "unlimited"},
		{"log.b", `{"max_events":-1}`, false, "unlimited"},
		{"log.b", `{"max_events":""}`, false, "unlimited"},
		{"log.b", `{"max_age":0}`, false, "unlimited"},
		{"log.b", `null`, false, "object"},
		{"log.b?max_events=5000000", `{}`, false, "body"},
		{"log.b", "{\n\"max_events\":1,\n}", false, "line 3, column 1"},
		{"log.b", `{"max_age":null}`, false, "unlimited"},
		{"log.b", `{"max_events":null}`, false, "unlimited"},
		{"other", `{"max_age":"","max_bytes":null}`, true, `{"pattern":"other"}`},
		{"other", `{"max_events":0}`, true, `{"pattern":"other"}`},
		{"log.b", `{"presence":"off"}`, true, `{"pattern":"log.b","presence":"off"}`},
		{"a", "\ufeff" + `{"max_age":"7d","max_events":1e6,"max_bytes":"10MB"}`, true, `"168h","max_events":1000000,"max_bytes":10000000`},
		{"a", `{"max_age":"unlimited","max_events":"unlimited","max_bytes":"unlimited"}`, true, `"876000h","max_events":9007199254740991,"max_bytes":9007199254740991`},
		{"a", `{"max_age":"2562047h"}`, true, `"876000h"`},
	} {
		store := &policyStore{}
		body, err := call(PolicyRoutes(store), httptest.NewRequest(http.MethodPut, "/v1/policies/"+c.target, strings.NewReader(c.body)))
		if got := fmt.Sprint(body, err); !strings.Contains(got, c.want) || (store.stored != nil) != c.stored {
			t.Errorf("PUT %s %s: got %s and stored %v, want %s", c.target, c.body, got, store.stored, c.want)
		}
	}
}

func TestPreviewBodies(t *testing.T) {
	for body, want := range map[string]string{
		`{"put":[{"pattern":"a","max_events":2}],"patch":[{"pattern":"b"}],"delete":["c"]}`: "[{{a  2   } 0} {{b     } 1} {{c     } 2}]",
		`{}`:                         "1 to 10000 changes",
		`null`:                       "1 to 10000 changes",
		`{"put":[{"max_events":2}]}`: "bad_topic",
		`{"put":[{"pattern":"a","max_evnts":2}]}`:  "max_evnts",
		`{"put":[{"pattern":"a"}],"delete":["a"]}`: "two changes",
	} {
		response, err := call(PolicyRoutes(&policyStore{}), httptest.NewRequest(http.MethodPost, "/v1/policy-previews", strings.NewReader(body)))
		if got := fmt.Sprint(response, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}

func TestDeleteRejectsWhatCouldNarrowIt(t *testing.T) {
	for _, c := range []struct {
		query, body, ifMatch string
		want                 bool
	}{{want: true}, {body: "{}\n", want: true}, {query: "?offset=1"}, {query: "?dry_run"}, {query: "?a;b"}, {body: `{"offset":1}`}, {ifMatch: `"3"`}} {
		deleted := false
		r := httptest.NewRequest(http.MethodDelete, "/thing"+c.query, strings.NewReader(c.body))
		r.Header.Set("If-Match", c.ifMatch)
		_, err := call([]Route{{Path: "/thing", Methods: On(http.MethodDelete, func(http.ResponseWriter, *http.Request) error {
			deleted = true
			return nil
		})}}, r)
		if deleted != c.want || !c.want && protocol.CodeOf(err) != protocol.BadRequest {
			t.Errorf("%+v: got deleted=%v and %v", c, deleted, err)
		}
	}
}
