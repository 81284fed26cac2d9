package releases

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// The old node is this build with the peer protocol of the release.
func TestConsumersWaitForTheLastNodeOfAnAgedCluster(t *testing.T) {
	t.Parallel()
	upgradeToConsumers(t, func(old, seed *harness.Process) {
		old.Args = nil
		old.Config = &node.Config{Protocols: [2]uint8{1, 6}, Join: []string{seed.Gossip}, WebhookAllowPrivate: true, WebhookAllowHTTP: true}
	})
}

// upgradeToConsumers upgrades the data of the last release without consumers. At first one node stays behind, which
// holdBack arranges.
func upgradeToConsumers(t *testing.T, holdBack func(old, seed *harness.Process)) {
	const path, topic = "/v1/consumers/aged", "aged.hook.ordered"
	const spec = `{"topics":["` + topic + `"],"after":"earliest","ordering":"ordered"}`
	nodes := harness.NewNodes(t, 3, harness.OpenFlags...)
	history, old := aged.UnpackRelease(t, aged.LastWithoutConsumers, nodes), nodes[2]
	args := old.Args
	holdBack(old, nodes[0])
	harness.ServeAll(nodes)
	for _, p := range nodes[:2] {
		if status, body := p.Ask(http.MethodPut, path, spec); status != http.StatusConflict || !strings.Contains(body, "upgrade_pending") {
			t.Errorf("%s: got %d %s for a new consumer, want 409 upgrade_pending", p.Name, status, body)
		}
		harness.WantResponse(p, http.MethodPost, path+"/pull", http.StatusConflict, "upgrade_pending")
	}
	old.Stop()
	old.Program, old.Args, old.Config = harness.Binary, args, nil
	harness.ServeAll(nodes[2:])
	for _, p := range nodes {
		p.Wait("a consumer", func() error {
			if status, body := p.Ask(http.MethodPut, path, spec); status >= 300 {
				return fmt.Errorf("got %d %s", status, body)
			}
			return nil
		})
	}
	for offset := uint64(1); offset <= aged.BacklogEvents; offset++ {
		worker := harness.NewTestClient(t, nodes, int(offset))
		pulled, err := worker.Pull(t.Context(), "aged", client.PullOptions{Limit: protocol.MaxPullEvents, Wait: harness.ReadyWithin / 4})
		if err != nil || len(pulled.Events) != 1 || pulled.Events[0].Offset != offset {
			t.Fatalf("got %+v and %v, want offset %d alone", pulled, err, offset)
		}
		if results, err := worker.Ack(t.Context(), "aged", []string{pulled.Events[0].Receipt}); err != nil || results[0] != nil {
			t.Fatalf("ack of offset %d: got %v and %v", offset, results, err)
		}
	}
	history.WantWhole(nodes, harness.NewReceiver(t, nil)) // the webhook of the same topic continues where it was
}
