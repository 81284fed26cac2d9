package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// customerSite is a cluster with authentication. Requests go to its nodes in turn.
type customerSite struct {
	nodes       []*harness.Process
	key, admin  string
	turn        int
	acme, other string // tokens with the own permission
}

func newCustomerSite(t *testing.T, key string, nodes int, args ...string) *customerSite {
	s := &customerSite{key: key}
	s.admin = s.token(t, "root", "**=*", "$**=*")
	s.acme, s.other = s.token(t, "acme", "$webhooks=own", "acme.**=sub,hist"), s.token(t, "other", "$webhooks=own", "other.**=sub,hist")
	s.nodes = harness.NewNodes(t, nodes, append(args, "--auth-hs256-key-file", key, "--webhook-allow-http", "--webhook-allow-private")...)
	for _, p := range s.nodes {
		p.Token = s.admin
		p.Serve()
	}
	for _, p := range s.nodes {
		p.WaitReplicas(nodes)
		p.Wait("the application features", func() error { return p.Check("/v1/topics/a/events?before=latest") })
	}
	return s
}

func (s *customerSite) token(t *testing.T, sub string, caps ...string) string {
	args := []string{"token", "--key-file", s.key, "--sub", sub}
	for _, c := range caps {
		args = append(args, "--cap", c)
	}
	return harness.MustRun(t, args...)
}

// want sends a request such as "POST /v1/webhooks {…}", and returns the response.
func (s *customerSite) want(t *testing.T, status int, token, request string, header ...string) string {
	t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	s.turn++
	got, body, err := s.nodes[s.turn%len(s.nodes)].Do(t.Context(), parts[0], parts[1], parts[2], append(header, "Authorization", "Bearer "+token)...)
	if err != nil || got != status {
		t.Fatalf("%s: got %d %s, %v, want %d", request, got, body, err, status)
	}
	return string(body)
}

func (s *customerSite) register(t *testing.T, token string, to *harness.Receiver, fields string, header ...string) (w protocol.Webhook) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.want(t, 201, token, webhookPost(to, fields), header...)), &w); err != nil {
		t.Fatal(err)
	}
	return w
}

func webhookPost(to *harness.Receiver, fields string) string {
	return fmt.Sprintf(`POST /v1/webhooks {"url":%q,%s}`, to.Server.URL, fields)
}

// await repeats a GET until the response contains a text.
func (s *customerSite) await(t *testing.T, token, path, text string) {
	t.Helper()
	s.nodes[0].Wait(text, func() error {
		if got := s.want(t, 200, token, "GET "+path); !strings.Contains(got, text) {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func wantOccurrences(t *testing.T, text, part string, n int) {
	t.Helper()
	if got := strings.Count(text, part); got != n {
		t.Errorf("got %s %d times, want %d: %q", part, got, n, text)
	}
}

func TestCustomerWebhooks(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	s := newCustomerSite(t, key, 3)
	t.Run("survive a backup", s.testBackup)
	t.Run("are isolated", s.testIsolation)
	t.Run("need permissions", s.testPermissions)
	t.Run("receive the end of a topic", s.testEnd)
	t.Run("have dead letters", s.testDeadLetters)
	t.Run("cannot flood an unverified endpoint", s.testUnverified)
}

func (s *customerSite) testIsolation(t *testing.T) {
	to := harness.NewReceiver(t, nil)
	mine := s.register(t, s.acme, to, `"topics":["acme.*"]`, "Idempotency-Key", "k")
	theirs := s.register(t, s.other, to, `"topics":["other.*"]`, "Idempotency-Key", "k")
	unowned := s.register(t, s.token(t, "acme", "$webhooks=admin", "**=sub"), to, `"topics":["*.x"]`, "Idempotency-Key", "k")
	if again := s.register(t, s.acme, to, `"topics":["acme.*"]`, "Idempotency-Key", "k"); again.ID != mine.ID || again.Owner != "acme" {
		t.Errorf("a retry: got %+v, want %s of acme", again, mine.ID)
	}
	for _, route := range []string{
		"GET @", "PATCH @ {", "DELETE @", "GET @/attempts", "GET @/dead-letters", "POST @/pause", "POST @/resume", "POST @/test",
		`POST @/replay {"after":"earliest"}`, `POST @/resend {"topic":"acme.x","offset":1}`, "POST @/rotate-secret",
	} {
		ask := func(id string) string {
			return strings.ReplaceAll(s.want(t, 404, s.acme, strings.Replace(route, "@", "/v1/webhooks/"+id, 1)), id, "")
		}
		if want := ask("wh_missing"); ask(theirs.ID) != want || ask(unowned.ID) != want {
			t.Errorf("%s: another's webhook differs from a missing one", route)
		}
	}
	for _, list := range []string{s.want(t, 200, s.acme, "GET /v1/webhooks?limit=1"), s.want(t, 200, s.admin, "GET /v1/webhooks?owner=acme&limit=1")} {
		wantOccurrences(t, list, `"wh_`, 1)
		wantOccurrences(t, list, mine.ID, 1)
	}
	wantOccurrences(t, s.want(t, 200, s.acme, "GET /v1/webhooks?owner=other"), `"wh_`, 0)
	wantOccurrences(t, s.want(t, 200, s.admin, "GET /v1/webhooks?topic=other.x"), `"wh_`, 2)
	s.want(t, 400, s.admin, "GET /v1/webhooks?owner=")
	s.want(t, 403, s.acme, "GET /v1/cluster/webhooks")
	s.want(t, 200, s.admin, "PATCH /v1/webhooks/"+mine.ID+` {"owner":"other"}`)
	s.want(t, 404, s.acme, "GET /v1/webhooks/"+mine.ID)
	s.want(t, 409, s.acme, webhookPost(to, `"topics":["acme.*"]`), "Idempotency-Key", "k")
	s.want(t, 403, s.other, "POST /v1/webhooks/"+mine.ID+"/resume")
	s.want(t, 204, s.other, "DELETE /v1/webhooks/"+mine.ID)
	s.want(t, 204, s.other, "DELETE /v1/webhooks/"+theirs.ID)
	s.want(t, 204, s.admin, "DELETE /v1/webhooks/"+unowned.ID)
}

func (s *customerSite) testPermissions(t *testing.T) {
	to, noHistory := harness.NewReceiver(t, nil), s.token(t, "acme", "$webhooks=own", "acme.**=sub")
	path := "/v1/webhooks/" + s.register(t, s.admin, to, `"topics":["acme.p"],"owner":"acme","verify":false`).ID
	for _, field := range []string{`"owner":"other"`, `"verify":false`, `"format":"pusher"`} {
		s.want(t, 403, s.acme, webhookPost(to, `"topics":["acme.p"],`+field))
		s.want(t, 403, s.acme, "PATCH "+path+" {"+field+"}")
	}
	s.want(t, 403, s.acme, "PATCH "+path+` {"owner":""}`)
	s.want(t, 403, s.acme, "PATCH "+path+` {"topics":["other.p"]}`)
	s.want(t, 400, s.acme, "PATCH "+path+` {"after":"earliest"}`)
	s.want(t, 403, s.acme, webhookPost(to, `"topics":["$webhook.dead.*"]`))
	s.want(t, 403, noHistory, webhookPost(to, `"topics":["acme.p"],"after":"earliest"`))
	s.nodes[0].Store("acme.p", "1")
	resend := "POST " + path + `/resend {"topic":"acme.p","offset":1}`
	for _, request := range []string{resend, "POST " + path + `/replay {"after":"-1"}`, "GET " + path + "/dead-letters", "PATCH " + path + ` {"topics":["acme.p","acme.q"]}`} {
		s.want(t, 403, noHistory, request)
		s.want(t, 200, s.acme, request)
	}
	wantOccurrences(t, s.want(t, 200, s.acme, fmt.Sprintf(`PATCH %s {"url":%q}`, path, to.Server.URL+"/moved")), `"state":"verifying"`, 1)
	s.want(t, 403, s.acme, resend)
	s.want(t, 204, s.acme, "DELETE "+path)
}

func (s *customerSite) testEnd(t *testing.T) {
	to := harness.NewReceiver(t, nil)
	s.register(t, s.admin, to, `"topics":["job"],"types":["result"],"verify":false`)
	s.want(t, 201, s.admin, "POST /v1/topics/job/end")
	wantOccurrences(t, to.Wait("the end", harness.AtLeast(1))[0].Header.Get("Pushd-Event-Type"), protocol.EndType, 1)
}

func (s *customerSite) testDeadLetters(t *testing.T) {
	to := harness.NewReceiver(t, func(int, harness.Delivery) int { return 500 })
	path := "/v1/webhooks/" + s.register(t, s.admin, to, `"topics":["acme.d"],"owner":"acme","verify":false,"max_attempts":1`).ID
	s.nodes[0].Store("acme.d", "private")
	s.await(t, s.acme, path+"/dead-letters", `"data":"private"`)
	s.await(t, s.acme, path+"/attempts", `"status":500`)
	s.await(t, s.admin, "/v1/topics/$webhook.state/events", `"owner":"acme"`)
	s.want(t, 200, s.admin, "PATCH "+path+` {"owner":"other","topics":["other.d"]}`)
	wantOccurrences(t, s.want(t, 200, s.other, "GET "+path+"/dead-letters"), "private", 0)
}

func (s *customerSite) testUnverified(t *testing.T) {
	to, owner := harness.NewReceiver(t, nil), s.token(t, "eager", "$webhooks=own", "eager=sub")
	path := "/v1/webhooks/" + s.register(t, owner, to, `"topics":["eager"]`).ID
	trusted := "/v1/webhooks/" + s.register(t, s.admin, to, `"topics":["eager"],"owner":"eager","verify":false`).ID
	one := &customerSite{nodes: s.nodes[:1]} // each node has its own limit
	one.want(t, 200, owner, "POST "+path+"/test")
	for _, request := range []string{"POST " + path + "/test {}", "POST " + path + "/resume {}", "PATCH " + path + " {}", webhookPost(to, `"topics":["eager"]`)} {
		parts, status := strings.SplitN(request, " ", 3), 0
		for i := 0; i < 50 && status != 429; i++ {
			status, _, _ = s.nodes[0].Do(t.Context(), parts[0], parts[1], parts[2], "Authorization", "Bearer "+owner)
		}
		if status != 429 {
			t.Errorf("%s: got %d after 50 requests, want 429", request, status)
		}
	}
	one.want(t, 200, s.admin, "POST "+path+"/test")
	one.want(t, 200, owner, "POST "+trusted+"/test")
	one.want(t, 200, owner, "POST "+path+"/pause")
	one.want(t, 204, owner, "DELETE "+path)
}
