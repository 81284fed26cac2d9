package node

import (
	"errors"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/webhook"
	"github.com/pushd/pushd/cluster"
	"github.com/pushd/pushd/cluster/peer"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/internode"
	"github.com/pushd/pushd/raftstore/disk/memdisk"
)

func TestOlderNodesAreRejectedOnceTheyCannotReadTheData(t *testing.T) {
	for name, use := range map[string]func(revoking){
		"revocation": func(s revoking) { s.revoke("ann", time.Time{}) },
		"sender": func(s revoking) {
			if err := s.node(0).broker.PublishBatch(s.Context(), []protocol.Publish{{Event: protocol.Event{Topic: "a", ID: "1", Sender: "ann"}}})[0].Err; err != nil {
				s.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, world *sim) {
				s := newRevoking(world, [2]uint8{})
				s.wantFloor(1, 1)
				use(s)
				time.Sleep(10 * time.Second)
				s.Crash(1)
				s.Start(1)
				s.wantFloor(peer.VersionApplications, 2)
				time.Sleep(10 * time.Second)

				cfg := s.config(simFounders, host(simFounders+1), t.TempDir(), memdisk.NewVolatile(newChance(1, 1)))
				cfg.NodeName, cfg.Protocols = "older", [2]uint8{1, peer.VersionCatalogFormat}
				n, err := Start(t.Context(), cfg)
				if err == nil {
					n.Stop(t.Context())
				}
				if !errors.Is(err, cluster.ErrTooFarApart) {
					t.Errorf("an older node: got %v, want ErrTooFarApart", err)
				}
				time.Sleep(10 * time.Second)
				s.wantFloor(peer.VersionApplications, 2)
			})
		})
	}
}

func TestDataDirectoriesAreMarkedBeforeDataEndsRollback(t *testing.T) {
	publish := func(s revoking, topic string) error {
		return s.node(0).broker.PublishBatch(s.Context(), []protocol.Publish{{Event: protocol.Event{Topic: topic}}})[0].Err
	}
	consume := func(s revoking) error {
		_, _, err := webhook.ConsumersOf(s.node(0).webhooks).Put(s.Context(), "jobs", protocol.ConsumerSpec{Topics: []string{"a"}})
		return errors.Join(err, publish(s, "a"))
	}
	hook := protocol.WebhookSpec{URL: "https://hooks.example", Topics: []string{"a"}, Verify: new(false)}
	for name, c := range map[string]struct {
		spoken  internode.Feature // the newest that the nodes have
		feature internode.Feature
		format  int
		use     func(revoking) error
	}{
		"consumer":              {internode.LoggedTrims, internode.LoggedTrims, 5, consume},
		"consumer before trims": {internode.Holds, internode.Holds, 4, consume},
		"webhook": {internode.LoggedTrims, internode.LoggedTrims, 5, func(s revoking) error {
			_, err := s.node(0).webhooks.Create(s.Context(), hook)
			return errors.Join(err, publish(s, "a"))
		}},
		"scheduled event": {internode.ScheduledEvents, internode.ScheduledEvents, 6, func(s revoking) error {
			_, err := s.node(0).broker.Publish(s.Context(), &protocol.Publish{Event: protocol.Event{Topic: "a"}, Schedule: &protocol.Schedule{Delay: new(time.Hour)}})
			return err
		}},
		"publish without an id": {internode.NumberedBatches, internode.NumberedBatches, 7, func(s revoking) error { return publish(s, "a") }},
		"erasure":               {internode.ErasedEvents, internode.ErasedEvents, 8, eraseAfterARefusal},
		"when_full": {internode.LoggedTrims, internode.Holds, 4, func(s revoking) error {
			return policies{s.node(0)}.Put(s.Context(), protocol.Policy{Pattern: "a", WhenFull: protocol.WhenFullReject})
		}},
		"redelivery": {internode.Holds, internode.Consumers, 3, func(s revoking) error {
			hooks := webhook.Registry{Dispatcher: s.node(0).webhooks}
			w, err := hooks.Create(s.Context(), hook)
			if err = errors.Join(err, publish(s, "$webhook.dead."+w.ID), policies{s.node(0)}.Put(s.Context(), protocol.Policy{Pattern: "a", WhenFull: protocol.WhenFullDrop})); err != nil {
				return err
			}
			time.Sleep(10 * time.Second)
			s.wantFloor(1, 1)
			_, err = hooks.Redeliver(s.Context(), w.ID, "")
			return err
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inSim(t, func(t *testing.T, world *sim) {
				s := newRevoking(world, [2]uint8{1, c.spoken.Since()})
				if err := c.use(s); err != nil {
					t.Fatal(err)
				}
				s.wantFloor(c.feature.Since(), c.format)
				s.Crash(1)
				s.Start(1)
				s.wantFloor(c.feature.Since(), c.format)
			})
		})
	}
}

func TestWhenFullWaitsForTheUpgrade(t *testing.T) {
	inSim(t, func(t *testing.T, world *sim) {
		s := newRevoking(world, [2]uint8{1, internode.Consumers.Since()})
		err := policies{s.node(0)}.Put(s.Context(), protocol.Policy{Pattern: "a", WhenFull: protocol.WhenFullReject})
		if protocol.CodeOf(err) != protocol.UpgradePending {
			t.Errorf("got %v, want upgrade_pending", err)
		}
		s.wantFloor(1, 1)
	})
}

func TestAnErasureWaitsForTheUpgrade(t *testing.T) {
	inSim(t, func(t *testing.T, world *sim) {
		s := newRevoking(world, [2]uint8{1, internode.NumberedBatches.Since()})
		s.wrong(s.publishAt(0, "a", "1"))
		err := s.node(0).broker.EraseEvents(s.Context(), "a", 1, []uint64{1})
		if protocol.CodeOf(err) != protocol.UpgradePending {
			t.Errorf("got %v, want upgrade_pending", err)
		}
		s.wantFloor(1, 1)
	})
}

func (s revoking) wantFloor(version uint8, format int) {
	s.Helper()
	for _, i := range s.up() {
		n := s.node(i)
		if p, got := n.gossip.Self().Protocols, n.dir.Current().Format; p.Min != version || got != format || !n.control.Supports(internode.ExtendedEvents) {
			s.Errorf("node %d: got %#v and identity format %d, want minimum %d, format %d and application features", i, p, got, version, format)
		}
	}
}

// eraseAfterARefusal checks first that a refused erasure does not end rollback.
func eraseAfterARefusal(s revoking) error {
	s.wrong(s.node(0).broker.PublishBatch(s.Context(), []protocol.Publish{{Event: protocol.Event{Topic: "a"}}})[0].Err)
	refusal := s.node(0).broker.EraseEvents(s.Context(), "a", 1, []uint64{2})
	if protocol.CodeOf(refusal) != protocol.BadRequest {
		s.Errorf("got %v for an offset beyond the last, want bad_request", refusal)
	}
	time.Sleep(10 * time.Second)
	s.wantFloor(internode.NumberedBatches.Since(), 7)
	return s.node(0).broker.EraseEvents(s.Context(), "a", 1, []uint64{1})
}
