//go:build ci

package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
)

// npmReceiver is an endpoint written with the npm package of the specification.
const npmReceiver = `
const { Webhook, WebhookAsymmetric } = require("standardwebhooks");
const server = require("http").createServer((req, res) => {
  const parts = [];
  req.on("data", (d) => parts.push(d)).on("end", () => {
    const body = Buffer.concat(parts).toString();
    let said;
    try {
      const by = req.url === "/ed25519" ? new WebhookAsymmetric(req.headers["pushd-endpoint-id"], [process.env.PUBLIC]) : new Webhook(process.env.SECRET);
      said = { ok: true, data: by.verify(body, req.headers) };
    } catch (e) {
      said = { ok: false, error: String(e) };
    }
    console.log(JSON.stringify(said));
    res.statusCode = said.ok ? 204 : 401;
    res.end();
  });
}).listen(0, "127.0.0.1", () => console.log(JSON.stringify({ port: server.address().port })));
`

func TestTheSpecificationsNpmPackageVerifiesWhatIsSent(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	npm, nodejs := tool.Find(t, "npm"), tool.Find(t, "node")
	dir := t.TempDir()
	install, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(install, npm, "install", "--no-audit", "--no-fund", "--prefix", dir, "standardwebhooks@1.4.1")
	if out, err := cmd.CombinedOutput(); err != nil {
		tool.Missing(t, fmt.Sprintf("npm can't install standardwebhooks: %v\n%s", err, out))
	}
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwMfKQ9r8GKYqr"
	const private, public = "whsk_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "whpk_A6EHv/POEL4dcN0Y50vAmWfk1jCbpQ1fHdyGZBJVMbg="
	node := exec.CommandContext(t.Context(), nodejs, "-e", npmReceiver)
	node.Dir, node.Env = dir, append(os.Environ(), "SECRET="+secret, "PUBLIC="+public)
	out, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() })
	said := json.NewDecoder(out)
	var hello struct{ Port int }
	if err := said.Decode(&hello); err != nil {
		t.Fatal(err)
	}
	p := harness.StartNode(t, "n1", harness.OpenFlags...)
	var hook protocol.Webhook
	p.WebhookCall("POST", "", fmt.Sprintf(`{"url":"http://127.0.0.1:%d/","topics":["a"],"secret":%q}`, hello.Port, secret), &hook)
	for _, format := range []string{"standard", "envelope", "cloudevents"} {
		p.WebhookCall("PATCH", "/"+hook.ID, fmt.Sprintf(`{"format":%q}`, format), nil)
		p.Store("a", `{"n":"é"}`, "Content-Type", "application/json")
		var verdict struct {
			OK    bool
			Error string
			Data  map[string]any
		}
		if err := said.Decode(&verdict); err != nil || !verdict.OK {
			t.Errorf("format %s: %+v, %v", format, verdict, err)
		}
	}
	p.WebhookCall("POST", "/"+hook.ID+"/rotate-secret", "", nil)
	p.Store("a", `{}`, "Content-Type", "application/json")
	var verdict struct{ OK bool }
	if err := said.Decode(&verdict); err != nil || !verdict.OK {
		t.Errorf("by the old secret, while it still signs: %+v, %v", verdict, err)
	}
	p.WebhookCall("POST", "", fmt.Sprintf(`{"url":"http://127.0.0.1:%d/ed25519","topics":["b"],"secret":%q}`, hello.Port, private), &hook)
	if hook.PublicKey != public {
		t.Errorf("got the public key %q, want %q", hook.PublicKey, public)
	}
	p.Store("b", `{}`, "Content-Type", "application/json")
	verdict.OK = false
	if err := said.Decode(&verdict); err != nil || !verdict.OK {
		t.Errorf("by the public key: %+v, %v", verdict, err)
	}
}
