package harness

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/pushd/pushd/protocol"
)

const SourceSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

// OpenFlags let a node send webhooks to this machine.
var OpenFlags = []string{"--webhook-allow-private", "--webhook-allow-http", "--webhook-no-verify"}

// WebhookCall does one request of the webhook API and returns status and answer.
func (p *Process) WebhookCall(method, path, body string, into any) int {
	p.T.Helper()
	status, answer := p.Ask(method, "/v1/webhooks"+path, body)
	if into != nil && answer != "" {
		if err := json.Unmarshal([]byte(answer), into); err != nil {
			p.T.Fatalf("%s %s at %s: %d: %s: %v", method, path, p.Name, status, answer, err)
		}
	}
	return status
}

// Register makes a webhook and returns it.
func (p *Process) Register(r *Receiver, more string) (w protocol.Webhook) {
	p.T.Helper()
	spec := fmt.Sprintf(`{"url":%q,%s}`, r.Server.URL+"/hook", more)
	if status := p.WebhookCall("POST", "", spec, &w); status != http.StatusCreated {
		p.T.Fatalf("register %s: %d", spec, status)
	}
	return w
}

// SettledWindow is how many events of a partition a lost leader may repeat: what
// it had settled without having stored that, and what was in flight.
const SettledWindow = 64 + 8
