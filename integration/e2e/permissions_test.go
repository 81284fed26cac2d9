package e2e

import (
	"io"
	"net/http"
	"net/http/httptrace"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestPermissionsAndRejectionsInACluster(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	s := newCustomerSite(t, key, 2, "--pusher-app", "1001:app-key:0123456789abcdef0123456789abcdef")
	t.Run("late bodies", s.testLateBodies)
	t.Run("owners see no addresses", s.testConcealment)
	t.Run("useless input is refused", s.testUselessInput)
	t.Run("rejections", s.testRejections)
}

// late sends a request's head, calls between when the node asks for the body, and then sends that.
func (s *customerSite) late(t *testing.T, status int, token, request string, between func()) {
	t.Helper()
	parts := strings.SplitN(request, " ", 3)
	body, send := io.Pipe()
	asked, answered := make(chan struct{}), make(chan int, 1)
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{Got100Continue: func() { close(asked) }})
	r, _ := http.NewRequestWithContext(ctx, parts[0], s.nodes[0].URL(parts[1]), body)
	r.ContentLength, r.Header = int64(len(parts[2])), http.Header{"Authorization": {"Bearer " + token}, "Expect": {"100-continue"}}
	go func() {
		defer close(answered)
		if resp, err := harness.HTTPClient.Do(r); err == nil {
			_ = resp.Body.Close()
			answered <- resp.StatusCode
		}
	}()
	select {
	case <-asked:
	case got := <-answered:
		t.Fatalf("%s: got %d before the body", request, got)
	}
	between()
	_, _ = io.WriteString(send, parts[2])
	_ = send.Close()
	if got := <-answered; got != status {
		t.Errorf("%s: got %d, want %d", request, got, status)
	}
}

func (s *customerSite) testLateBodies(t *testing.T) {
	path := "/v1/webhooks/" + s.register(t, s.acme, harness.NewReceiver(t, nil), `"topics":["acme.*"]`).ID
	s.late(t, 404, s.acme, "PATCH "+path+` {"description":"mine"}`, func() { s.want(t, 200, s.admin, "PATCH "+path+` {"owner":"other"}`) })
	wantOccurrences(t, s.want(t, 200, s.admin, "GET "+path), "mine", 0)
	s.want(t, 403, s.token(t, "operator", "$webhooks=admin"), "POST "+path+"/resume")

	leaver := s.token(t, "42", "$revocations=admin")
	s.late(t, 401, leaver, "DELETE /v1/revocations?sub=42 {}", func() {
		s.turn = len(s.nodes) - 1 // through the node that holds the request
		s.want(t, 201, s.admin, `POST /v1/revocations {"sub":42,"until":"24h"}`)
	})
	wantOccurrences(t, s.want(t, 200, s.admin, "GET /v1/revocations?sub=42"), `"42"`, 1)
}

func (s *customerSite) testConcealment(t *testing.T) {
	to := harness.NewReceiver(t, nil)
	path := "/v1/webhooks/" + s.register(t, s.acme, to, `"topics":["acme.*"]`).ID
	s.want(t, 200, s.acme, "PATCH "+path+` {"url":"http://`+strings.Replace(s.nodes[0].Client, "127.0.0.1", "localhost", 1)+`/"}`)
	s.await(t, s.acme, path, "address not allowed")
	wantOccurrences(t, s.want(t, 200, s.acme, "POST "+path+"/test")+s.want(t, 200, s.acme, "GET "+path), "of this cluster", 0)
	wantOccurrences(t, s.want(t, 400, s.acme, "PATCH "+path+` {"url":"http://`+s.nodes[0].Client+`/"}`), "of this cluster", 0)
	wantOccurrences(t, s.want(t, 200, s.admin, "POST "+path+"/test"), "of this cluster", 1)
}

func (s *customerSite) testUselessInput(t *testing.T) {
	refusal := s.want(t, 400, s.admin, webhookPost(harness.NewReceiver(t, nil), `"topics":["$pusher.1001.**"],"format":"pusher","types":["member-added"]`))
	wantOccurrences(t, refusal, "member_added, member_removed", 1)
	token := filepath.Join(t.TempDir(), "token")
	harness.WriteFile(t, token, s.admin)
	for id, want := range map[string]string{"--sub=ann\r": "line end", "--jti=" + s.acme: "whole token"} {
		if _, stderr, code := harness.Pushd(t, nil, "token", "revoke", id, "--server", s.nodes[0].URL(""), "--token-file", token); code != 2 || !strings.Contains(stderr, want) {
			t.Errorf("%.12q: got exit code %d and %s, want 2 and %s", id, code, stderr, want)
		}
	}
}

func (s *customerSite) testRejections(t *testing.T) {
	for range s.nodes {
		s.want(t, 403, s.acme, "GET /v1/topics/payroll/events")
	}
	s.want(t, 207, s.acme, `POST /v1/events [{"topic":"wages","data":"private"}]`)
	s.want(t, 401, "", `POST /apps/1001/events {"name":"e","channel":"c","data":"private"}`)
	var list protocol.RejectionList
	if err := s.nodes[1].GetJSON("/v1/rejections", &list); err != nil || list.Missing != nil {
		t.Fatalf("got %+v, %v", list, err)
	}
	var got strings.Builder
	for _, r := range list.Rejections {
		got.WriteString(strings.Join([]string{r.Node, string(r.Operation), string(r.Code), r.Topic, r.Sub, r.Detail}, " ") + "\n")
	}
	for _, want := range []string{
		"n1 subscribe forbidden payroll acme the permission sub", "n2 subscribe forbidden payroll acme the permission sub",
		"publish forbidden wages acme the permission pub", "publish unauthorized   query parameter auth_key",
	} {
		wantOccurrences(t, got.String(), want, 1)
	}
}
