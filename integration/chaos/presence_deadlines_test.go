package chaos

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/client"
)

func TestPresenceIsTheSameAtEveryNodeOverEveryDeliverySystem(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	watch := harness.StartWatch()
	nodes[0].Attend("room", "ann", client.WebSocket)
	nodes[1].Attend("room", "bob", client.SSE)
	leave := nodes[2].Attend("room", "cid", client.LongPoll)
	nodes[2].Attend("room", "ann", client.SSE)
	for _, p := range nodes {
		p.WaitWho("room", "ann@n1+n3", "bob@n2", "cid@n3")
	}
	watch.WantWithin(t, 2*time.Second, "everybody is seen everywhere")
	nodes[1].WaitFor("bob in the metrics", func() bool { return nodes[1].HasMetric("pushd_presence_members 1") })
	leave()
	nodes[0].WaitWho("room", "ann@n1+n3", "bob@n2", "cid@n3") // a poll's member may come back
	out, _, code := harness.Pushd(t, nil, "presence", "room", "-o", "ndjson", "--server", nodes[1].URL(""))
	if code != 0 || strings.Count(out, "\n") != 3 || !strings.Contains(out, `"id":"ann"`) {
		t.Errorf("pushctl presence: got %d and %s, want three members", code, out)
	}
	nodes[0].Put("/v1/policies/secret.**", `{"presence":"off"}`)
	wantRefusedEverywhere(nodes[0], "hall", "secret.x")
	_, errs, code := harness.Pushd(t, nil, "presence", "secret.x", "--server", nodes[0].URL(""))
	if code != 5 || !strings.Contains(errs, "presence_off") {
		t.Errorf("presence that is off: got %d and %s, want 5 and presence_off", code, errs)
	}
}

// wantRefusedEverywhere has a subscribe to two topics refused for the second one,
// and wants nobody to have seen anything of it in the first one.
func wantRefusedEverywhere(p *harness.Process, allowed, refused string) {
	p.T.Helper()
	ctx, cancel := context.WithCancel(p.T.Context())
	defer cancel()
	w := p.Watch(ctx, allowed, client.SSE, &client.Presence{WatchOnly: true})
	if n := w.Next(p.T).Count; n != 0 {
		p.T.Errorf("got %d in %s, want nobody yet", n, allowed)
	}
	if status, body := p.Ask(http.MethodGet, "/v1/events?presence=1&member=eve&topic="+allowed+"&topic="+refused, ""); status != http.StatusForbidden {
		p.T.Errorf("got %d %s, want 403", status, body)
	}
	p.Attend(allowed, "ann", client.SSE)
	if change := w.Next(p.T); len(change.Joined) != 1 || change.Joined[0].ID != "ann" {
		p.T.Errorf("got %+v, want ann joined and nothing of eve", change)
	}
}

func TestTheMembersOfAKilledNodeLeaveWithinTenSeconds(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Attend("room", "ann", client.WebSocket)
	for i := range 20 {
		nodes[2].Attend("room", fmt.Sprintf("lost%02d", i), client.SSE)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := nodes[1].Watch(ctx, "room", client.WebSocket, &client.Presence{Member: "bob"})
	for w.Next(t).Count != 22 {
	}
	nodes[2].Kill()
	watch := harness.StartWatch()
	for w.Next(t).Count != 2 {
	}
	watch.WantWithin(t, harness.GoneWithin, "a watcher was told")
	nodes[0].WaitWho("room", "ann@n1", "bob@n2")
	nodes[1].WaitWho("room", "ann@n1", "bob@n2")
	watch.WantWithin(t, harness.GoneWithin, "gone everywhere")
}

func TestTheMembersOfAFrozenNodeComeBackWithIt(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	nodes[0].Attend("room", "ann", client.WebSocket)
	nodes[2].Attend("room", "cid", client.SSE)
	nodes[1].WaitWho("room", "ann@n1", "cid@n3")
	nodes[2].Send(syscall.SIGSTOP)
	watch := harness.StartWatch()
	nodes[1].WaitWho("room", "ann@n1")
	nodes[0].WaitWho("room", "ann@n1")
	watch.WantWithin(t, harness.GoneWithin, "frozen: its members are gone")
	nodes[1].Attend("room", "bob", client.WebSocket)
	nodes[2].Send(syscall.SIGCONT)
	watch = harness.StartWatch()
	for _, p := range nodes {
		p.WaitWho("room", "ann@n1", "bob@n2", "cid@n3")
	}
	watch.WantWithin(t, harness.GoneWithin, "thawed: they are back")
}
