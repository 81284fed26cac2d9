package releases

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

func TestOnlyAnAdminErasesTheDeadLettersOfADeletedWebhook(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	admin := harness.MustRun(t, "token", "--key-file", key, "--cap", "**=*", "--cap", "$**=*")
	owner := harness.MustRun(t, "token", "--key-file", key, "--sub", "ann", "--cap", "**=*", "--cap", "$webhooks=own")
	p := aged.StartRelease(t, "current", admin, "--auth-hs256-key-file", key)[1]
	id := p.Register(harness.NewReceiver(t, nil), `"topics":["secrets"]`).ID
	p.Change(http.MethodPost, "/v1/webhooks/"+id+"/pause", "")
	set := exec.Command(harness.Binary, "policies", "set", "secrets", "--max-age", "2s", "--server", p.URL(""), "--token-file", "-")
	set.Stdin = strings.NewReader(admin)
	if out, err := set.CombinedOutput(); err != nil || !strings.Contains(string(out), "$webhook.dead.*") {
		t.Errorf("policies set: got %q and %v, want the policy of dead letters named", out, err)
	}
	aged.PublishOffsets(p, "secrets", aged.Offsets{First: 1, Last: 3}, 0)
	p.WaitFor("the dead letters", func() bool { return len(p.Everything(protocol.WebhookDeadPrefix+id)) == 3 })
	p.Remove("/v1/webhooks/" + id)

	path, topic := "/v1/webhooks/"+id+"/dead-letters", "/v1/topics/"+protocol.WebhookDeadPrefix+id
	p.Token = owner
	p.Remove(path)
	p.Token = admin
	p.Wait("the dead letters after the owner's request", func() error { return p.Check(topic) })
	p.Remove(path)
	p.WaitFor("the erasure", func() bool {
		status, _ := p.Ask(http.MethodGet, topic, "")
		return status == http.StatusNotFound
	})
}
