package dispatch

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/broker/internal/replica"
	"github.com/pushd/pushd/protocol"
)

// replaceLog gives the only partition the state of some entries.
func (c *cluster) replaceLog(entries ...[]byte) {
	c.t.Helper()
	dir := c.t.TempDir()
	old := replica.New(replica.Options{Dir: dir, Catalog: func() *catalog.Catalog { return &catalog.Catalog{} }})
	defer old.Close()
	for _, entry := range entries {
		old.Apply(0, entry)
	}
	snapshot, err := old.Snapshot()
	if err != nil {
		c.t.Fatal(err)
	}
	var state bytes.Buffer
	if err := errors.Join(snapshot.Persist(&state), c.broker.Partition(0).Restore(&state, dir)); err != nil {
		c.t.Fatal(err)
	}
}

func TestDeliveryWaitsOnlyForALogWithEarlierRules(t *testing.T) {
	for rules, waits := range map[command.Rules]bool{command.RulesWithoutHolds: true, command.RulesWithoutTrims: true, command.RulesWithTrims: false} {
		testCluster(t, 1, trusting, func(t *testing.T, c *cluster) {
			w, now := c.create(protocol.WebhookSpec{}), time.Now().UnixNano()
			progress := consumer.Change{Kind: consumer.Put, ID: w.ID, Epoch: replicaOf(c.broker.Partition(0)).EpochOf(w.ID), State: consumer.AppendState(nil, &consumer.State{})}
			event := command.Proposal{Event: protocol.Event{Topic: "a", ID: "x", Data: []byte("old")}}
			c.nodes[0].leads.Store(false)
			c.Close()
			c.logs[0].full.Store(true) // it refuses the policies
			c.replaceLog(
				(&command.PolicyChange{Sequence: 1, Rules: rules}).Encode(),
				command.EncodeConsumers(now, []consumer.Change{progress}),
				command.AppendProposal(command.AppendPublishHead(nil, now, 0, 1), &event),
			)
			c.start(trusting)
			time.Sleep(time.Minute)
			if got := len(c.network.requests("a.example")) == 0; got != waits {
				t.Errorf("rules %d: delivery waits: got %v, want %v", rules, got, waits)
			}
			c.logs[0].full.Store(false)
			time.Sleep(time.Second)
			wantStrings(t, "delivered", c.network.bodies("a.example"), []string{"old"})
		})
	}
}
