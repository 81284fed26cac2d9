package integration

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestOnlyAnAdminErasesTheDeadLettersOfADeletedWebhook(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	mustRun(t, "keygen", key)
	admin := mustRun(t, "token", "--key-file", key, "--cap", "**=*", "--cap", "$**=*")
	owner := mustRun(t, "token", "--key-file", key, "--sub", "ann", "--cap", "**=*", "--cap", "$webhooks=own")
	p := startRelease(t, "current", admin, "--auth-hs256-key-file", key)[1]
	id := p.register(newReceiver(t, nil), `"topics":["secrets"]`).ID
	p.change(http.MethodPost, "/v1/webhooks/"+id+"/pause", "")
	set := exec.Command(binary, "policies", "set", "secrets", "--max-age", "2s", "--server", p.url(""), "--token-file", "-")
	set.Stdin = strings.NewReader(admin)
	if out, err := set.CombinedOutput(); err != nil || !strings.Contains(string(out), "$webhook.dead.*") {
		t.Errorf("policies set: got %q and %v, want the policy of dead letters named", out, err)
	}
	p.publishOffsets("secrets", offsets{1, 3}, 0)
	p.waitFor("the dead letters", func() bool { return len(p.everything(protocol.WebhookDeadPrefix+id)) == 3 })
	p.remove("/v1/webhooks/" + id)

	path, topic := "/v1/webhooks/"+id+"/dead-letters", "/v1/topics/"+protocol.WebhookDeadPrefix+id
	p.token = owner
	p.remove(path)
	p.token = admin
	p.wait("the dead letters after the owner's request", func() error { return p.check(topic) })
	p.remove(path)
	p.waitFor("the erasure", func() bool {
		status, _ := p.ask(http.MethodGet, topic, "")
		return status == http.StatusNotFound
	})
}
