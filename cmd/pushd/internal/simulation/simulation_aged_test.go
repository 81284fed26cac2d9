package simulation

import (
	"fmt"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// age gives the cluster a past. The snapshots hold short policies that the logs after them delete or raise, so a
// replica that trusts a half-replayed catalog loses events.
func (s *sim) age() {
	s.Helper()
	s.putPolicy(protocol.Policy{Pattern: "aged.freed", MaxEvents: 3})
	s.putPolicy(protocol.Policy{Pattern: "aged.raised", MaxEvents: 5})
	s.putPolicy(protocol.Policy{Pattern: "aged.small", MaxEvents: 7})
	s.putPolicy(protocol.Policy{Pattern: "aged.expired", MaxAge: "1s"})
	s.fillTopic("aged.small", 20)
	s.churnCatalog(50)
	s.snapshotAll()
	s.fillTopic("aged.raised", 20)
	s.fillTopic("aged.expired", 20)
	time.Sleep(2 * time.Second)
	s.churnCatalog(300)
	for _, pattern := range []string{"aged.freed", "aged.expired"} {
		if err := s.node(1).Policies.Delete(s.Context(), pattern); err != nil {
			s.Fatal(err)
		}
	}
	s.putPolicy(protocol.Policy{Pattern: "aged.raised", MaxEvents: 1000})
	s.putPolicy(protocol.Policy{Pattern: "aged.audit.**", MaxEvents: 1_000_000})
	for _, topic := range []string{"aged.freed", "aged.raised", "aged.expired"} {
		s.fillTopic(topic, 100)
	}
	s.fillTopic("aged.audit.log", 10_500)
	s.firstKept = map[string]uint64{"aged.freed": 1, "aged.raised": 16, "aged.small": 14, "aged.expired": 21, "aged.audit.log": 1}
}

func (s *sim) putPolicy(p protocol.Policy) {
	s.Helper()
	if err := s.node(s.up()[0]).Policies.Put(s.Context(), p); err != nil {
		s.Fatal(err)
	}
}

func (s *sim) churnCatalog(changes int) {
	s.Helper()
	for i := range changes {
		p := protocol.Policy{Pattern: fmt.Sprintf("tenant.%d.**", i%100), MaxEvents: uint64(i + 1)}
		if _, err := s.node(0).Catalog.Change(s.Context(), catalog.PutPolicy{Policy: p}); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *sim) fillTopic(topic string, events int) {
	s.Helper()
	list := make([]protocol.Publish, events)
	for i := range list {
		list[i].Event = protocol.Event{Topic: topic, Data: []byte("x")}
	}
	for _, r := range s.node(s.up()[0]).Broker.PublishBatch(s.Context(), list) {
		if r.Err != nil {
			s.Fatal(r.Err)
		}
	}
}

func (s *sim) snapshotAll() {
	s.Helper()
	time.Sleep(time.Second) // followers apply what is committed
	for _, i := range s.up() {
		s.wrong(s.node(i).probe().CatalogGroup().Snapshot())
		for _, r := range s.node(i).probe().Replicas() {
			s.wrong(r.Snapshot())
		}
	}
}

// wantRetained checks that every replica holds everything that the policies keep and nothing that they have removed,
// and that none reports a difference. A node describes a topic from its own replica, if it has one.
func (s *sim) wantRetained() {
	s.Helper()
	for _, i := range s.up() {
		for topic, want := range s.firstKept {
			switch info, err := s.node(i).Broker.Topic(s.Context(), topic); {
			case err != nil:
				s.wrong(err)
			case info.FirstOffset > want:
				s.wrong(fmt.Errorf("%s lacks %d events of %s that the policies keep", s.name(i), info.FirstOffset-want, topic))
			case info.FirstOffset < want:
				s.wrong(fmt.Errorf("%s has %d events of %s that retention had removed", s.name(i), want-info.FirstOffset, topic))
			}
		}
		if n := s.node(i).Control.Stats().MissingEvents; n > 0 {
			s.wrong(fmt.Errorf("%s reports that it lacks %d events", s.name(i), n))
		}
	}
}

// restartAll restarts the nodes one after the other.
func (s *sim) restartAll(stop func(int)) {
	s.Helper()
	for _, i := range s.up() {
		stop(i)
		s.Start(i)
		s.within(time.Minute, "the cluster whole", s.whole)
	}
}
