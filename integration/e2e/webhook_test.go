package e2e

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func TestAWebhookIsRegisteredAtAnyNodeAndServedByTheLeaders(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	r := harness.NewReceiver(t, func(n int, d harness.Delivery) int {
		if d.Topic == "orders.7" && d.Attempt == "1" {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	nodes[0].Store("orders.0", "before")
	hook := nodes[1].Register(r, `"topics":["orders.**"]`)
	for i := range 20 {
		nodes[i%3].Store(fmt.Sprint("orders.", i), fmt.Sprint("event ", i))
	}
	got := r.Wait("20 events and one again", func(got []harness.Delivery) bool {
		events, again, _ := harness.Summed(got)
		return len(events) >= 20 && again > 0
	})
	ids := map[string]string{}
	for _, d := range got {
		if err := client.VerifyWebhook(hook.Secret, d.Header, []byte(d.Body), time.Now()); err != nil {
			t.Errorf("%s %q: %v", d.Topic, d.Body, err)
		}
		if d.Body == "before" {
			t.Errorf("got an event from before the registration")
		}
		if old, again := ids[d.Body]; again && old != d.ID {
			t.Errorf("%q came as %s and as %s", d.Body, old, d.ID)
		}
		ids[d.Body] = d.ID
	}
	if len(ids) != 20 {
		t.Errorf("got %d different events, want 20", len(ids))
	}
	r.Drained(nodes[2], hook.ID)
}

// rounds is how often a node is lost in a test: more with PUSHD_CHAOS=long.
func rounds() int {
	if harness.LongChaos() {
		return 12
	}
	return 2
}

func TestWebhooksLoseNothingOverKilledLeadersChaos(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	parallel, ordered := harness.NewReceiver(t, nil), harness.NewReceiver(t, nil)
	one := nodes[0].Register(parallel, `"topics":["load.*"]`)
	two := nodes[1].Register(ordered, `"topics":["load.*"],"ordering":"ordered"`)
	load := harness.StartLoad(t, nodes, 16)
	for i := range rounds() {
		parallel.AwaitMore("deliveries before the kill", 300)
		victim := nodes[i%len(nodes)]
		victim.Kill()
		parallel.AwaitMore("deliveries after the kill", 300)
		victim.Serve()
	}
	published := load.Stop()
	most := rounds() * harness.Partitions * harness.SettledWindow
	parallel.WantAll(nodes[0], one.ID, published, most, false)
	ordered.WantAll(nodes[0], two.ID, published, most, true)
}

func TestWebhooksRepeatNothingOverPlannedStopsChaos(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	r := harness.NewReceiver(t, nil)
	hook := nodes[0].Register(r, `"topics":["load.*"],"ordering":"ordered"`)
	load := harness.StartLoad(t, nodes, 1)
	for range rounds() / 2 {
		r.AwaitMore("deliveries before the stop", 200)
		p := harness.LeaderOf(t, nodes, "load.0")
		p.Stop()
		p.Serve()
		p.WaitReplicas(3)
	}
	published, most := load.Stop(), 0
	for _, p := range nodes { // on a busy machine, leaders are replaced that nobody has stopped
		most += harness.SettledWindow * strings.Count(p.Stderr.String(), "leader is unresponsive; failing over")
	}
	r.WantAll(nodes[0], hook.ID, published, most, true)
}

func TestALeaderThatWasPausedSendsNothingOutOfOrderChaos(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3, harness.OpenFlags...)
	r := harness.NewReceiver(t, nil)
	hook := nodes[0].Register(r, `"topics":["load.*"],"ordering":"ordered"`)
	load := harness.StartLoad(t, nodes, 16)
	for i := range rounds() / 2 {
		p := nodes[i%len(nodes)]
		r.AwaitMore("deliveries before the pause", 200)
		p.Send(syscall.SIGSTOP)
		r.AwaitMore("deliveries during the pause", 200)
		p.Send(syscall.SIGCONT)
		p.WaitReady()
	}
	r.WantAll(nodes[0], hook.ID, load.Stop(), rounds()*harness.Partitions*harness.SettledWindow, true)
}

func TestAnEndpointOfAPrivateAuthorityIsTrustedByItsFile(t *testing.T) {
	t.Parallel()
	r := &harness.Receiver{T: t, News: make(chan struct{}, 1)}
	r.Server = httptest.NewTLSServer(r)
	t.Cleanup(r.Server.Close)
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.StartNode(t, "n1", "--webhook-allow-private", "--webhook-no-verify", "--webhook-ca-file", file)
	var hook protocol.Webhook
	p.WebhookCall("POST", "", fmt.Sprintf(`{"url":"%s/in","topics":["a"]}`, r.Server.URL), &hook)
	p.Store("a", "x")
	got := r.Wait("the event", harness.AtLeast(1))
	if id := got[0].Header.Get("Pushd-Endpoint-Id"); id != hook.ID {
		t.Errorf("the request is for endpoint %q, want %q", id, hook.ID)
	}
	p.Wait("the attempt", func() error {
		var list protocol.WebhookAttempts
		p.WebhookCall("GET", "/"+hook.ID+"/attempts", "", &list)
		if len(list.Attempts) != 1 || list.Attempts[0].URL != hook.URL {
			return fmt.Errorf("attempts: %+v, want one at %s", list, hook.URL)
		}
		return nil
	})
}

func TestAnAddressOfThisMachineIsRefusedUnlessAllowed(t *testing.T) {
	t.Parallel()
	p := harness.StartNode(t, "n1", "--webhook-allow-http", "--webhook-no-verify")
	r := harness.NewReceiver(t, nil)
	_, port, _ := net.SplitHostPort(strings.TrimPrefix(r.Server.URL, "http://"))
	for _, host := range []string{"127.0.0.1", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0"} {
		if status := p.WebhookCall("POST", "", fmt.Sprintf(`{"url":"http://%s:%s/","topics":["a"]}`, host, port), nil); status != http.StatusBadRequest {
			t.Errorf("%s: got %d, want 400", host, status)
		}
	}
	var hook protocol.Webhook // a name may point anywhere: it is looked at when it is dialled
	p.WebhookCall("POST", "", fmt.Sprintf(`{"url":"http://localhost:%s/","topics":["a"]}`, port), &hook)
	p.Store("a", "x")
	p.Wait("a refused attempt", func() error {
		var list protocol.WebhookAttempts
		p.WebhookCall("GET", "/"+hook.ID+"/attempts", "", &list)
		if len(list.Attempts) == 0 || list.Attempts[0].Status != nil || !strings.Contains(list.Attempts[0].Error, "address not allowed") {
			return fmt.Errorf("attempts: %+v", list)
		}
		return nil
	})
	if n := len(r.Deliveries()); n != 0 {
		t.Errorf("the receiver on this machine got %d requests", n)
	}
}
