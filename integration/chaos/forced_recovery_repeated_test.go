package chaos

import (
	"context"
	"errors"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// A survivor is recovered twice and then lost, so the operator falls back on the disk of an abandoned node.
func TestACursorFromRecoveriesThatTheClusterLacksGetsAGap(t *testing.T) {
	t.Parallel()
	nodes := harness.StartCluster(t, 3)
	lost, fallback := nodes[1], nodes[0]
	lost.Store("rec.a", "before")
	fallback.Newest("topic=rec.a&after=earliest")
	for _, p := range nodes {
		p.Kill()
	}
	cursors := map[string]string{"rec.a": "", "rec.*": ""}
	for range 2 {
		recoverAlone(lost)
		lost.Store("rec.a", "lost")
		for selector := range cursors {
			cursors[selector] = lost.Newest("after=earliest&topic=" + selector).Cursor
		}
		lost.Kill()
	}

	recoverAlone(fallback)
	nodes = []*harness.Process{
		fallback,
		harness.StartNode(t, "n4", "join", fallback.Gossip),
		harness.StartNode(t, "n5", "join", fallback.Gossip),
	}
	fallback.WaitWhole(3)
	nodes = append(nodes, harness.StartNode(t, "edge", "join", fallback.Gossip, "--role", "edge"))
	fallback.Store("rec.a", "after")
	for _, p := range nodes {
		for selector, cursor := range cursors {
			for _, via := range []client.Transport{client.LongPoll, client.SSE, client.WebSocket} {
				wantNewEpochBefore(t, p, client.SubscribeOptions{Topics: []string{selector}, After: cursor, Transport: via}, "after")
			}
		}
	}
}

// recoverAlone restarts a stopped node as the only survivor.
func recoverAlone(p *harness.Process) {
	p.T.Helper()
	if _, said, code := runRecovery(p, "--yes"); code != 0 {
		p.T.Fatalf("recover %s: got %d %q", p.Name, code, said)
	}
	p.Serve()
}

// wantNewEpochBefore checks that a subscription begins with epoch_changed, and goes on to the event with that data.
func wantNewEpochBefore(t *testing.T, p *harness.Process, o client.SubscribeOptions, data string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyWithin)
	defer cancel()
	sub, err := harness.NewTestClient(t, []*harness.Process{p}, 0).Subscribe(ctx, o)
	if err != nil {
		t.Fatalf("%v over %s at %s: %v", o.Topics, o.Transport, p.Name, err)
	}
	defer sub.Close()
	for told := false; ; {
		event, err := sub.Next(ctx)
		gap, isGap := errors.AsType[*client.GapError](err)
		switch {
		case isGap && gap.Reason == protocol.GapEpochChanged:
			told = true
		case err != nil || !told:
			t.Fatalf("%v over %s at %s: got %q, %v, want epoch_changed and then %q", o.Topics, o.Transport, p.Name, event.Data, err, data)
		case string(event.Data) == data:
			return
		}
	}
}
