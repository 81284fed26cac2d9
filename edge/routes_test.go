package edge

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol"
)

var pathVariable = regexp.MustCompile(`\{[^}]*\}`)

// An endpoint is one method of a route.
type endpoint struct {
	*api.Route
	method, path string
}

func (e endpoint) String() string { return e.method + " " + e.Path }

// withAllRoutes adds the optional routes of a node.
func withAllRoutes(o *Options) {
	o.Routes, o.Sources = pusher.New(pusher.Options{}).Routes, func() []protocol.Source { return nil }
	withScheduler(o)
}

// stubConsumers lets requests reach the handlers of consumers. Its other methods panic, which a client sees as 500.
type stubConsumers struct{ api.Consumers }

func (stubConsumers) Guard(ctx context.Context, _ func([]string) error) context.Context { return ctx }

func stubbed(o *Options) {
	o.Consumers = stubConsumers{}
	withScheduler(o)
}

func endpointsOf(s *site) (list []endpoint) {
	for i, route := range s.routes {
		for _, method := range slices.Sorted(maps.Keys(route.Methods)) {
			if method != http.MethodHead {
				list = append(list, endpoint{&s.routes[i], method, pathVariable.ReplaceAllString(route.Path, "1")})
			}
		}
	}
	return list
}

func TestEveryRouteDeclaresAndChecksItsPermission(t *testing.T) {
	s := newGuarded(t, "", withAllRoutes, stubbed)
	powerless := bearer(token(t, ann(map[string][]string{"other": {"sub"}})))
	for _, e := range endpointsOf(s) {
		if e.Public == (e.AdminTopic+e.Permission != "") {
			t.Errorf("%v: must either be Public, or have an AdminTopic or a Permission", e)
		}
		if e.Public {
			continue
		}
		path, body, want := e.path, "", http.StatusForbidden
		switch e.String() {
		case "GET /v1/events":
			path += "?topic=a"
		case "POST /v1/events":
			body, want = `{"topic":"a","data":1}`, http.StatusMultiStatus
		case "POST /v1/tickets":
			want = http.StatusCreated
		}
		s.do(e.method, path, body).wantProblem(protocol.Unauthorized)
		s.do(e.method, path, body, powerless...).want(want)
	}
}

func TestEveryRouteDeclaresItsOptions(t *testing.T) {
	s := newSite(t, withAllRoutes)
	for _, e := range endpointsOf(s) {
		o, declared := e.Options[e.method]
		if !declared || o.Foreign && strings.HasPrefix(e.Path, "/v1/") {
			t.Errorf("%v declares no options", e)
		}
	}
}

func TestManagementRoutesRefuseMisplacedOptions(t *testing.T) {
	s := newSite(t, withAllRoutes)
	for _, e := range endpointsOf(s) {
		o := e.Options[e.method]
		if o.Foreign || o.Spellings != nil {
			continue
		}
		for _, name := range slices.Concat(o.Body, o.Refused, []string{"delay", "dryRun", "type[]", "before"}) {
			if a := s.do(e.method, e.path+"?"+name+"=1", "").wantProblem(protocol.BadRequest); !strings.Contains(a.Body, name) {
				t.Errorf("%v with %s: got %s, want its name", e, name, a.Body)
			}
		}
		const unrelated = "_=1&t=2&v=3&cb=4&ts=5&nocache&utm_source=x&_limit=1&timestamp=6&rand=7&traceparent=8&md5=9&expires=10&%zz"
		if err := e.CheckQuery(e.method, unrelated); err != nil {
			t.Errorf("%v with unrelated parameters: got %v", e, err)
		}
	}
}

// A new option of a management route must not break reads and publishes.
func TestReadsAndPublishesIgnoreTheOptionsOfOtherRoutes(t *testing.T) {
	s := newSite(t, withAllRoutes)
	var read, publish strings.Builder
	for _, e := range endpointsOf(s) {
		o := e.Options[e.method]
		for _, name := range slices.Concat(o.Query, o.Body, o.Refused) {
			if o.Spellings == nil && readOptions.Spellings(name) == "" {
				read.WriteString("&" + name + "=x")
			}
			if o.Spellings == nil && publishOptions.Spellings(name) == "" {
				publish.WriteString("&" + name + "=x")
			}
		}
	}
	s.do(http.MethodPost, "/v1/topics/a/events?id=1"+publish.String(), "1", "Content-Type", "text/plain").want(http.StatusCreated)
	wantTexts(t, s.get("/v1/events?topic=a"+read.String()).page().Events, "1")
}

func TestEveryTransportIgnoresHarmlessOptions(t *testing.T) {
	s := newSite(t)
	s.publishText("a", "1")
	s.do(http.MethodPost, "/v1/topics/a/end", "").want(http.StatusCreated)
	for name, read := range urlReads {
		const plain, extra = "topic=a&after=earliest", "&id=1&release=2&state=x&format=json&page=checkout&timeout=5&verify=x&order=ASC&since="
		if got, want := read(s, plain+extra), read(s, plain); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for name, read := range commandReads {
		const plain, extra = `"topic":"a","after":"earliest"`, `,"max_attempts":1,"priority":1,"page":"checkout","reverse":false`
		if got, want := read(s, plain+extra), read(s, plain); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for name, publish := range publishPaths {
		const extra = `"attempts":3,"priority":1,"expiresAt":5,"partition_key":"k","delay":0,"private":false`
		if got := publish(s, "b", `"data":1,`+extra); strings.Contains(got, "bad_") {
			t.Errorf("%s: got %s, want the event stored", name, got)
		}
	}
	if got := len(s.get("/v1/events?topic=b").page().Events); got < len(publishPaths) {
		t.Errorf("got %d events, want one from each of %d paths", got, len(publishPaths))
	}
}

func TestRoutesTakeTheDocumentedParameters(t *testing.T) {
	type parameter struct {
		Name, In string
		Ref      string `json:"$ref"`
	}
	var document struct {
		Paths      map[string]map[string]struct{ Parameters []parameter }
		Components struct{ Parameters map[string]parameter }
	}
	text, err := os.ReadFile("../cmd/pushd/docs/openapi.json")
	if err == nil {
		err = json.Unmarshal(text, &document)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range endpointsOf(newSite(t, stubbed)) {
		for _, p := range document.Paths[e.Path][strings.ToLower(e.method)].Parameters {
			if p.Ref != "" {
				p = document.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")]
			}
			if o := e.Options[e.method]; p.In == "query" && p.Name != "stale" && !o.Foreign && !slices.Contains(o.Query, p.Name) {
				t.Errorf("%v does not declare %s", e, p.Name)
			}
		}
	}
}

func TestRoutesTakeWhatReleasedClientsSend(t *testing.T) {
	s := newSite(t)
	for _, request := range []string{
		"GET /v1/webhooks/w/attempts?after=&limit=100&topic=a&event_id=1&failed=1", "GET /v1/webhooks?after=&limit=100&owner=o&topic=a",
		"GET /v1/topics?prefix=&sort=events&after=&limit=1000&active=1&active=1&stale=1", "GET /v1/connections?topic=&sub=&node=&transport=sse&limit=1000",
		"GET /v1/cluster?stale=1", "GET /v1/policies?stale=1", "GET /v1/revocations?limit=1000&stale=1", "GET /v1/cluster/webhooks?after=&limit=100&secrets=1&stale=1",
		"GET /v1/topics/a/presence?after=&limit=100", "GET /v1/events?hello=1&batch=1", "GET /v1/events?subscribe=topic%3Da&wait=25000ms",
		"GET /v1/events?topic=a&after=&deletions=1&on_gap=error&presence=1&member=m&info=1&status=1&envelope=1&header.a=b&type=t&stale=1",
		"POST /v1/topics/a/events?id=1&type=t&header.a=b", "POST /v1/topics/a/end?header.a=b", "POST /v1/cluster/restore?id=1", "GET /debug/pprof/profile?seconds=1&format=x",
	} {
		method, target, _ := strings.Cut(request, " ")
		r, _ := http.NewRequest(method, target, nil)
		if err := s.routes.Find(r).CheckQuery(method, r.URL.RawQuery); err != nil {
			t.Errorf("%s: got %v", request, err)
		}
	}
}

func TestARefusedOptionSaysWhatToChange(t *testing.T) {
	s := newSite(t, stubbed)
	for _, c := range [][3]string{
		{"POST /v1/topics/a/events?eta=10m", "1", "with delay (such as 10m) or publish_at"},
		{"POST /v1/topics/a/end?runAt=1", "", "is not supported"},
		{"POST /v1/topics/a/events?delay=0&delay=5", "1", "send only one of them"},
		{"POST /v1/topics/a/events?dry_run", "1", "no dry run"},
		{"POST /v1/topics/a/events?persist=false", "1", "unless ack is none"},
		{"PUT /v1/consumers/c?after=earliest", `{"topics":["a"]}`, "send after in the JSON body"},
		{"POST /v1/consumers/c/pull?type=b", "", "the JSON body takes limit, wait, lease"},
		{"POST /v1/consumers/c/pull?event_type=b", "", "the JSON body takes limit, wait, lease"},
		{"POST /v1/consumers/c/dead-letters/redeliver?offset=2", "", "the JSON body takes after"},
		{"GET /v1/webhooks/w/attempts?after=5", "", "the URL takes limit"},
		{"GET /v1/webhooks/w/attempts?failed=yes", "", "must be 1 or 0"},
		{"POST /v1/webhooks/w/resume", `{"after":"latest"}`, "which has none"},
		{"POST /v1/tickets", `{"topics":["a"]}`, "which has none"},
		{"POST /v1/cluster/split?dry_run=1", `{"partitions":8}`, "send dry_run in the JSON body"},
		{"POST /v1/cluster/leave", `{"node":"n2"}`, "which has none"},
		{"POST /v1/cluster/nodes/n1/remove", `{"node":"n2"}`, "the path decides"},
		{"POST /v1/cluster/nodes/n1/remove", `{"to":"n2"}`, "the cluster chooses"},
		{"GET /v1/topics/a/presence?countOnly=1", "", "write the URL parameter as count_only"},
		{"GET /v1/topics?prefix=a&prefix=b", "", "send only one of them"},
		{"GET /v1/events?topic=a&since=10m", "", "start with after"},
		{"GET /v1/events?subscribe=topic%3Db&after=earliest", "", "put them into each one"},
	} {
		method, target, _ := strings.Cut(c[0], " ")
		if a := s.do(method, target, c[1]).wantProblem(protocol.BadRequest); !strings.Contains(a.Body, c[2]) {
			t.Errorf("%s %s: got %s, want %q", c[0], c[1], a.Body, c[2])
		}
	}
	for _, header := range []string{"Pushd-Delay", "Pushd-Type", "Pushd-Idempotency-Key"} {
		s.do(http.MethodPost, "/v1/topics/a/events", "1", header, "1").wantProblem(protocol.BadRequest)
	}
	wantTexts(t, s.get("/v1/events?topic=a").page().Events)
	s.do(http.MethodPost, "/v1/topics/a/events", "1", "Priority", "u=1", "Pushd-Topic", "b", "Pushd-Attempt", "1").want(http.StatusCreated)
	s.do(http.MethodPost, "/v1/tickets", `{"unrelated":1}`).want(http.StatusCreated)
}

func TestEveryTransportRefusesOptionsThatAreUnsafeToIgnore(t *testing.T) {
	s := newSite(t)
	cursor := s.publishText("a", "1").Cursor
	s.do(http.MethodPost, "/v1/topics/a/end", "").want(http.StatusCreated)
	const refused = string(protocol.BadRequest)
	for name, read := range urlReads {
		for _, option := range []string{"offset=2", "group=g", "order=desc", "delay=1"} {
			if got := read(s, "topic=a&after=earliest&"+option); got != refused {
				t.Errorf("%s with %s: got %q, want %s", name, option, got, refused)
			}
		}
	}
	for name, read := range commandReads {
		for _, field := range []string{`"since":"10m"`, `"group":"g"`, `"reverse":true`} {
			if got := read(s, `"topic":"a",`+field); got != refused {
				t.Errorf("%s with %s: got %q, want %s", name, field, got, refused)
			}
		}
	}
	for name, publish := range publishPaths {
		for _, field := range []string{`"run_at":"10m"`, `"private":true`, `"dedupId":0`} {
			if got := publish(s, "b", `"data":1,`+field); !strings.Contains(got, refused) {
				t.Errorf("%s with %s: got %s, want %s", name, field, got, refused)
			}
		}
	}
	r := s.raw()
	for range 4 { // a repeated head takes the shortcut
		for _, option := range []string{"delay=soon", "schedule=daily"} {
			r.write("POST /v1/topics/b/events?" + option + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n1")
			r.answer().wantProblem(protocol.BadRequest)
			r.write(getAt("/v1/events?topic=a&after=" + cursor + "&" + option))
			r.answer().wantProblem(protocol.BadRequest)
		}
	}
	wantTexts(t, s.get("/v1/events?topic=b").page().Events)
}

// auditLog collects the audit lines of a server, without their time.
type auditLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *auditLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, attrs, ok := strings.Cut(string(line), `msg="admin change" `); ok {
		l.lines = append(l.lines, strings.TrimSpace(attrs))
	}
	return len(line), nil
}

func (l *auditLog) attach(o *Options) { o.Log = slog.New(slog.NewTextHandler(l, nil)) }

func (l *auditLog) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := l.lines
	l.lines = nil
	return lines
}

func TestEveryAdministrativeRouteIsAudited(t *testing.T) {
	var log auditLog
	s := newGuarded(t, "", log.attach, stubbed)
	admin := bearer(token(t, ann(map[string][]string{"**": {"sub", "pub", "hist", "end"}, "$**": {"admin", "pull"}})))
	application := regexp.MustCompile(`^GET |^DELETE .*/scheduled$|^POST .*/(events|end|tickets|pull|ack|nack|extend|policy-previews)$`)
	for _, e := range endpointsOf(s) {
		a := s.do(e.method, e.path, `{}`, admin...)
		var want []string
		if !application.MatchString(e.String()) {
			want = []string{fmt.Sprintf("method=%s path=%s status=%d client=127.0.0.1 sub=ann", e.method, e.path, a.Status)}
		}
		if got := log.take(); !slices.Equal(got, want) {
			t.Errorf("%v: got %q, want %q", e, got, want)
		}
	}
}

func TestTheAuditLine(t *testing.T) {
	var log auditLog
	key := "pk_" + strings.Repeat("k", 43)
	keys := fmt.Sprintf(`{"name":"deploy","hash":"sha256:%x","cap":{"$topics":["admin"],"a":["pub"]}}`, sha256.Sum256([]byte(key)))
	s := newGuarded(t, keys, log.attach, func(o *Options) { o.Proxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
	user := bearer(token(t, ann(map[string][]string{"a": {"sub"}})))
	s.publishAs(key, "a", "1")
	s.do(http.MethodDelete, "/v1/topics/a", "").want(http.StatusUnauthorized)
	s.do(http.MethodDelete, "/v1/topics/a", "", append(bearer(key), "X-Forwarded-For", "192.0.2.7")...).want(http.StatusNoContent)
	s.do(http.MethodPost, "/v1/webhooks/w%0A/rotate-secret?x=whsec_1", `{"secret":"whsec_2"}`, user...).want(http.StatusForbidden)
	want := []string{
		"method=DELETE path=/v1/topics/a status=204 client=192.0.2.7 key=deploy",
		`method=POST path="/v1/webhooks/w\n/rotate-secret" status=403 client=127.0.0.1 sub=ann`,
	}
	if got := log.take(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	for range maxAuditedRefusals {
		s.do(http.MethodDelete, "/v1/topics/a", "", user...).want(http.StatusForbidden)
	}
	s.publishAs(key, "a", "1")
	s.do(http.MethodDelete, "/v1/topics/a", "", bearer(key)...).want(http.StatusNoContent)
	if got := log.take(); len(got) != maxAuditedRefusals || !strings.Contains(got[len(got)-1], "status=204") {
		t.Errorf("after a flood of refusals: got %d lines, want %d that end with the change", len(got), maxAuditedRefusals)
	}
}
