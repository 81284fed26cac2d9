package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

// snapshot runs a snapshot command as the admin, and returns the file's content.
func (s *customerSite) snapshot(t *testing.T, command, file string, flags ...string) string {
	t.Helper()
	args := append([]string{"snapshot", command, file, "--server", s.nodes[0].URL(""), "--token-file", "-"}, flags...)
	_, stderr, code := harness.Pushd(t, strings.NewReader(s.admin), args...)
	text, err := os.ReadFile(file)
	if code != 0 || err != nil {
		t.Fatalf("%v: got exit code %d, %v: %s", args, code, err, stderr)
	}
	return string(text)
}

func (s *customerSite) testBackup(t *testing.T) {
	full, redacted := filepath.Join(t.TempDir(), "full"), filepath.Join(t.TempDir(), "redacted")
	to, ann := harness.NewReceiver(t, nil), s.token(t, "auth0|änn 1%", "saved.**=*")
	hook := s.register(t, s.admin, to, `"topics":["saved.*"],"owner":"shop","verify":false,"headers":{"X-Key":"hunter2"}`)
	path := "/v1/webhooks/" + hook.ID
	wantOccurrences(t, s.snapshot(t, "save", full), "pushdsnp\x10", 1)
	for i := range 8 {
		s.nodes[0].Store(fmt.Sprint("saved.", i), "delivered")
	}
	to.Wait("the first events", harness.AtLeast(8))
	to.Drained(s.nodes[0], hook.ID)
	s.want(t, 200, s.admin, "POST "+path+"/pause")
	s.want(t, 200, s.admin, "POST "+path+"/rotate-secret")
	s.want(t, 200, s.admin, "PATCH "+path+" {}") // returns once every leader has paused
	s.nodes[0].Store("saved.0", "pending", "Authorization", "Bearer "+ann)
	s.nodes[0].Put("/v1/policies/ended.expired", `{"max_age":"1s"}`)
	s.want(t, 201, s.admin, "POST /v1/topics/ended.expired/end")
	s.want(t, 201, s.admin, "POST /v1/topics/ended.kept/end")
	s.want(t, 201, s.admin, `POST /v1/revocations {"sub":"auth0|änn 1%"}`)
	s.await(t, s.admin, "/v1/topics/ended.expired", `"events":0`)
	if got := s.want(t, 200, s.admin, "POST /v1/topics/ended.expired/end"); strings.Contains(got, `"id"`) || strings.Contains(got, `"time"`) {
		t.Errorf("repeating an expired end: got %s, want no id and no time", got)
	}
	wantOccurrences(t, s.snapshot(t, "save", full, "--webhook-secrets"), "pushdsnp\x10", 1)
	text := s.snapshot(t, "save", redacted, "--webhooks")
	wantOccurrences(t, text, "hunter2", 0)
	wantOccurrences(t, text, "whsec_", 0)
	s.want(t, 403, s.token(t, "operator", "$**=admin,own"), "GET /v1/cluster/webhooks?secrets=1")
	backup := s.token(t, "backup", "**=sub,hist", "$**=sub,hist,admin")
	s.want(t, 200, backup, "GET /v1/cluster/webhooks")
	s.want(t, 403, backup, "GET /v1/cluster/webhooks?secrets=1")
	s.want(t, 204, s.admin, "DELETE "+path)

	restored := newCustomerSite(t, s.key, 1, "--partitions", "2")
	restored.snapshot(t, "restore", full)
	restored.snapshot(t, "restore", full, "--force")
	restored.want(t, 401, ann, "GET /v1/topics/saved.0/events")
	restored.want(t, 409, s.admin, "POST /v1/topics/ended.kept/events late")
	restored.want(t, 409, s.admin, "POST /v1/topics/ended.expired/events late")
	state := restored.want(t, 200, s.token(t, "shop", "$webhooks=own"), "GET "+path)
	wantOccurrences(t, state, `"state":"paused"`, 1)
	wantOccurrences(t, state, `"lag":{"events":1,`, 1)
	before := len(to.Deliveries())
	restored.want(t, 200, s.admin, "POST "+path+"/resume")
	got := to.Wait("the pending event", harness.AtLeast(before+1))[before]
	err := client.VerifyWebhook(hook.Secret, got.Header, []byte(got.Body), time.Now())
	if err != nil || got.Body != "pending" || got.Header.Get("X-Key") != "hunter2" || got.Header.Get("Pushd-Sender") != "auth0|%C3%A4nn%201%25" {
		t.Errorf("got %+v, %v, want the pending event with its sender, header and signature", got, err)
	}

	restored = newCustomerSite(t, s.key, 1, "--partitions", "1")
	restored.snapshot(t, "restore", redacted, "--no-webhooks")
	restored.want(t, 404, s.admin, "GET "+path)
	restored.snapshot(t, "restore", redacted)
	wantOccurrences(t, restored.want(t, 200, s.admin, "GET "+path), `"state":"disabled","state_reason":"restored without its secret`, 1)
}
