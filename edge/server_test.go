package edge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
	"github.com/pushd/pushd/protocol/wire"
)

func TestAnUnknownRouteSaysWhereEventsAre(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"/v1/nothing", "/v2", "/v1/topics/a/b/c", "/v1/topics/", "/metric", "/v1//events"} {
		if a := s.get(path).wantProblem(protocol.NoSuchRoute); !strings.Contains(a.Body, "/v1/topics/{topic}/events") {
			t.Errorf("GET %s: got %s, want a hint", path, a.Body)
		}
	}
}

func TestAWrongMethodIsToldTheRightOnes(t *testing.T) {
	s := newSite(t)
	s.do(http.MethodPut, "/v1/topics/a/events", "x").wantProblem(protocol.MethodNotAllowed).wantHeader("Allow", "GET, HEAD, OPTIONS, POST")
	s.do(http.MethodPost, "/v1/cluster", "x").wantProblem(protocol.MethodNotAllowed).wantHeader("Allow", "GET, HEAD, OPTIONS")
}

func TestTopicsAreListedDescribedAndDeleted(t *testing.T) {
	s := newSite(t)
	for _, topic := range []string{"a.1", "a.2", "a.3", "b"} {
		s.publishText(topic, "x")
	}
	var list protocol.TopicList
	s.get("/v1/topics?prefix=a.&limit=2").want(200).into(&list)
	if len(list.Topics) != 2 || list.Topics[0].Topic != "a.1" || list.Next == "" {
		t.Errorf("got %+v, want a.1, a.2 and next", list)
	}
	var rest protocol.TopicList
	s.get("/v1/topics?prefix=a.&after=" + list.Next).want(200).into(&rest)
	if len(rest.Topics) != 1 || rest.Topics[0].Topic != "a.3" || rest.Next != "" {
		t.Errorf("got %+v, want a.3", rest)
	}
	if a := s.get("/v1/topics?prefix=none"); !strings.HasPrefix(a.Body, `{"topics":[]`) {
		t.Errorf("got %s, want an empty list", a.Body)
	}
	var info protocol.TopicInfo
	s.get("/v1/topics/b").want(200).into(&info)
	if info.LastOffset != 1 || info.Events != 1 {
		t.Errorf("got %+v, want one event", info)
	}
	s.do(http.MethodDelete, "/v1/topics/b", "").want(204)
	s.get("/v1/topics/b").wantProblem(protocol.NoSuchTopic)
	s.get("/v1/topics/b..").wantProblem(protocol.BadTopic)
	s.do(http.MethodDelete, "/v1/topics/$x", "").wantProblem(protocol.Forbidden)
}

// memoryPolicies stores policies in a map.
type memoryPolicies map[string]protocol.Policy

func (m memoryPolicies) List(context.Context) (list []protocol.Policy, _ error) {
	for _, p := range m {
		list = append(list, p)
	}
	return list, nil
}

func (m memoryPolicies) Get(_ context.Context, pattern string) (protocol.Policy, error) {
	p, ok := m[pattern]
	if !ok {
		return p, protocol.NoSuchPolicy.Errorf("there is none")
	}
	return p, nil
}

func (m memoryPolicies) Put(_ context.Context, p protocol.Policy) error {
	m[p.Pattern] = p
	return nil
}

func (m memoryPolicies) Edit(ctx context.Context, e retention.Edit) (protocol.Policy, error) {
	p, err := e.Resolve(nil, true)
	if err != nil {
		return p, err
	}
	return p, m.Put(ctx, p)
}

func (memoryPolicies) Preview(context.Context, []retention.Edit) (protocol.PolicyPreview, error) {
	return protocol.PolicyPreview{}, nil
}

func (m memoryPolicies) Delete(_ context.Context, pattern string) error {
	delete(m, pattern)
	return nil
}

func TestPoliciesArePutReadAndDeleted(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Policies = memoryPolicies{} })
	at := "/v1/policies/orders.**"
	s.get(at).wantProblem(protocol.NoSuchPolicy)
	s.do(http.MethodPut, at, `{"max_age":"24h","max_events":10}`).want(200)
	var list protocol.PolicyList
	s.get("/v1/policies").want(200).into(&list)
	if len(list.Policies) != 1 || list.Policies[0] != (protocol.Policy{Pattern: "orders.**", MaxAge: "24h", MaxEvents: 10}) {
		t.Errorf("got %+v, want the policy", list)
	}
	for _, bad := range []string{`{"max_age":"1 month"}`, `{"max_age":"-1s"}`, `{"presence":"maybe"}`, `{"pattern":"b"}`} {
		s.do(http.MethodPut, at, bad).wantProblem(protocol.BadRequest)
	}
	s.do(http.MethodPut, at, `{"max_evnts":1}`).wantProblem(protocol.BadJSON)
	for _, more := range []string{`{"max_events":1} {}`, `{"max_events":1}}`} {
		if got := s.do(http.MethodPut, at, more).wantProblem(protocol.BadJSON); !strings.Contains(got.Body, "more text after") {
			t.Errorf("%s: got %s, want it to say what is wrong", more, got.Body)
		}
	}
	s.do(http.MethodPut, "/v1/policies/a..b", `{}`).wantProblem(protocol.BadTopic)
	s.do(http.MethodDelete, at, "").want(204)
	s.get(at).wantProblem(protocol.NoSuchPolicy)
}

// oneNode is a cluster of one node, and its health.
type oneNode struct{ err error }

func (oneNode) Status(context.Context) protocol.ClusterStatus {
	return protocol.ClusterStatus{ClusterID: "c1", Nodes: []protocol.NodeStatus{{Name: "n1", State: "alive"}}}
}
func (n oneNode) ReadyFor(*http.Request) error { return n.err }
func (n oneNode) Started() error               { return n.err }

func (oneNode) Split(context.Context, protocol.SplitRequest) (protocol.SplitResult, error) {
	return protocol.SplitResult{}, nil
}

func (oneNode) Change(_ context.Context, c protocol.ClusterChange) (protocol.ClusterChanged, error) {
	if c.Node == "n9" {
		return protocol.ClusterChanged{}, protocol.NoSuchNode.Errorf("there is no node n9")
	}
	return protocol.ClusterChanged{Detail: fmt.Sprintf("%+v", c)}, nil
}

func TestChangesOfTheClusterAreReadFromPathAndBody(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Cluster = oneNode{} })
	for _, c := range []struct{ path, body, want string }{
		{"leave", "", "{Kind:leave Node: Partition:0 From: To: Force:false}"},
		{"rebalance", "{}", "{Kind:rebalance Node: Partition:0 From: To: Force:false}"},
		{"nodes/n2/remove", `{"force":true}`, "{Kind:remove_node Node:n2 Partition:0 From: To: Force:true}"},
		{"partitions/3/transfer", `{"to":"n2"}`, "{Kind:transfer Node: Partition:3 From: To:n2 Force:false}"},
		{"partitions/0/move", `{"from":"n1","to":"n2"}`, "{Kind:move Node: Partition:0 From:n1 To:n2 Force:false}"},
	} {
		var changed protocol.ClusterChanged
		s.do(http.MethodPost, "/v1/cluster/"+c.path, c.body).want(202).into(&changed)
		if changed.Detail != c.want {
			t.Errorf("%s: got %s, want %s", c.path, changed.Detail, c.want)
		}
	}
	s.do(http.MethodPost, "/v1/cluster/nodes/n9/remove", "").wantProblem(protocol.NoSuchNode)
	s.do(http.MethodPost, "/v1/cluster/partitions/3/transfer", "").wantProblem(protocol.BadRequest)
	s.do(http.MethodPost, "/v1/cluster/partitions/x/move", "").wantProblem(protocol.BadRequest)
	s.do(http.MethodPost, "/v1/cluster/leave", `{"when":"now"}`).wantProblem(protocol.BadJSON)
}

func TestHealthAndCluster(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Cluster, o.Health = oneNode{}, oneNode{errors.New("partition 3 has no leader")} })
	s.get("/livez").want(200)
	if a := s.get("/readyz").wantProblem(protocol.NoLeader); !strings.Contains(a.Body, "partition 3 has no leader") {
		t.Errorf("got %s, want the reason", a.Body)
	}
	var status protocol.ClusterStatus
	s.get("/v1/cluster").want(200).into(&status)
	if status.ClusterID != "c1" || len(status.Nodes) != 1 {
		t.Errorf("got %+v, want the status", status)
	}
}

func TestReadinessEndsWithTheDrain(t *testing.T) {
	s := newSite(t)
	s.get("/readyz").want(200)
	s.startDrain()
	s.get("/readyz").wantProblem(protocol.ShuttingDown).wantHeader("Retry-After", "1")
	s.get("/v1/events?topic=a&wait=30s").wantProblem(protocol.ShuttingDown)
	s.get("/v1/events?topic=a").want(200)
}

func TestADrainSpreadsItsStreamsOverTheWindow(t *testing.T) {
	const streams = 16
	const window = 300 * time.Millisecond
	s := newSite(t, func(o *Options) {
		o.DrainWindow = func(readers int) time.Duration { return time.Duration(readers) * window / streams }
	})
	var clients []*wsClient
	for range streams {
		clients = append(clients, s.dialJSON("/v1/events?topic=a"))
	}
	told := make(chan time.Duration, streams)
	began := time.Now()
	for _, c := range clients {
		go func() {
			for c.push().Drain == nil {
			}
			told <- time.Since(began)
			_ = c.conn.Close()
		}()
	}
	if err := s.Shutdown(context.Background()); err != nil {
		t.Errorf("Shutdown: got %v, want nil", err)
	}
	last := time.Duration(0)
	for range streams {
		last = max(last, <-told)
	}
	if last < window/2 {
		t.Errorf("told within %v, want it spread over %v", last, window)
	}
}

func TestOriginsAreChecked(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Origins = []string{"https://app.example.com"} })
	at := "/v1/topics/a/events"
	for _, origin := range []string{"http://" + s.addr, "http://localhost:3000", "https://app.example.com"} {
		s.do(http.MethodPost, at, "x", "Origin", origin).want(201).wantHeader("Access-Control-Allow-Origin", origin)
		a := s.do(http.MethodOptions, at, "", "Origin", origin, "Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", "pushd-event-id").want(204)
		a.wantHeader("Access-Control-Allow-Origin", origin).wantHeader("Access-Control-Allow-Headers", "pushd-event-id")
	}
	for _, origin := range []string{"https://evil.example.com", "null", "http://localhost.evil.com"} {
		s.do(http.MethodPost, at, "x", "Origin", origin).wantProblem(protocol.OriginNotAllowed)
		s.get(at, "Origin", origin).want(200).wantHeader("Access-Control-Allow-Origin", "")
		s.do(http.MethodOptions, at, "", "Origin", origin, "Access-Control-Request-Method", "POST").wantProblem(protocol.OriginNotAllowed)
		s.get(at, "Origin", origin, "Upgrade", "websocket", "Connection", "Upgrade").wantProblem(protocol.OriginNotAllowed)
	}
}

func TestWithoutKeysOnlyLocalHostNamesAreServed(t *testing.T) {
	at := "/v1/topics/a/events"
	s := newSite(t, func(o *Options) { o.Origins = []string{"http://pushd.test:8080"} })
	for _, host := range []string{"", "localhost:7340", "app.localhost", "[::1]:7340", "192.0.2.1", "pushd", "pushd.test:8080"} {
		s.get(at, "Host", host).want(200)
	}
	for _, host := range []string{"evil.example", "127.0.0.1.evil.example:7340", "pushd.test"} {
		s.get(at, "Host", host).wantProblem(protocol.OriginNotAllowed)
		s.get(at+"?wait=1s", "Host", host).wantProblem(protocol.OriginNotAllowed)
		s.do(http.MethodPost, at, "x", "Host", host, "Origin", "http://"+host).wantProblem(protocol.OriginNotAllowed)
		s.get(at, "Host", host, "Origin", "http://"+host, "Upgrade", "websocket", "Connection", "Upgrade").wantProblem(protocol.OriginNotAllowed)
	}
	open := newSite(t, func(o *Options) { o.AnyHost = true })
	open.get(at, "Host", "push.example").want(200)
}

// broken is a broker that panics.
type broken struct{ storedTopics }

func (broken) Topic(context.Context, string) (protocol.TopicInfo, error) { panic("oh no") }

func TestAPanicCostsOneRequest(t *testing.T) {
	log := make(logLines, 16)
	s := newSite(t, func(o *Options) {
		o.Topics = broken{}
		o.Log = slog.New(slog.NewTextHandler(log, nil))
	})
	s.get("/v1/topics/a").wantProblem(protocol.Internal)
	s.publishText("a", "1")
	text := ""
	if len(log) > 0 {
		text = <-log
	}
	if !strings.Contains(text, "oh no") {
		t.Errorf("log: got %s, want the panic", text)
	}
}

func TestTheConsoleAndClientAreServed(t *testing.T) {
	s := newSite(t)
	s.get("/").want(302).wantHeader("Location", "console/") // relative: a proxy may serve the node below a path
	for path, contentType := range map[string]string{
		"/console/": "text/html; charset=utf-8", "/console/console.js": "text/javascript; charset=utf-8",
		"/console/console.css": "text/css; charset=utf-8", "/console/overview.js": "text/javascript; charset=utf-8",
		"/pushd.js": "text/javascript; charset=utf-8",
	} {
		a := s.get(path).want(200).wantHeader("Content-Type", contentType)
		if !strings.Contains(a.Header.Get("Content-Security-Policy"), "script-src 'self'") {
			t.Errorf("%s: got no content security policy", path)
		}
		s.get(path, "If-None-Match", a.Header.Get("ETag")).want(304)
	}
	s.get("/pushd.js", "Origin", "https://shop.example").want(200).wantHeader("Access-Control-Allow-Origin", "*")
}

func TestAProblemHasOneTypeWhereverItArises(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"/v1/events?topic=a..b", "/v1/topics/a..b/events?limit=1", "/v1/topics/a..b"} { // by loops and by handlers
		var p wire.Problem
		if s.get(path).into(&p); p.Type != "/docs/errors#bad_topic" {
			t.Errorf("%s: got type %q, want its entry in the guide", path, p.Type)
		}
	}
}

func TestProbesSayAllThatIsMissing(t *testing.T) {
	missing := errors.Join(errors.New("partition 3 has no leader"), errors.New("2 replicas still catch up"))
	s := newSite(t, func(o *Options) { o.Health = oneNode{missing} })
	for _, path := range []string{"/readyz", "/startupz"} {
		if got := s.get(path).wantProblem(protocol.NoLeader).Body; !strings.Contains(got, "partition 3") || !strings.Contains(got, "1 more") {
			t.Errorf("%s: got %s, want the first, and that there is another", path, got)
		}
		if got := s.get(path + "?verbose").want(503).Body; got != missing.Error()+"\n" {
			t.Errorf("%s?verbose: got %q, want a line for each", path, got)
		}
	}
	s = newSite(t)
	s.get("/readyz?verbose").want(200)
	s.get("/startupz").want(200)
}
