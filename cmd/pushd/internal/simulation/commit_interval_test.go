package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/protocol"
)

func TestACommitIntervalPacesPublishesUntilTheNodeDrains(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		n := startAdjusted(s, 0, func(c *Config) { c.CommitInterval = node.MaxCommitInterval })
		s.within(time.Minute, "the cluster founded", func() bool { return n.CheckReady() == nil })
		events := 0
		publish := func() time.Duration {
			began := time.Now()
			if events++; s.publishAt(0, simTopic, fmt.Sprint(events)) != nil {
				t.Errorf("event %d was not stored", events)
			}
			return time.Since(began)
		}
		publish()
		if took := publish(); took != node.MaxCommitInterval {
			t.Errorf("got %v between two acknowledgements, want %v", took, node.MaxCommitInterval)
		}
		const early = 10 * time.Millisecond
		for i, release := range []func(){
			func() { _ = n.probe().Transfer(t.Context(), n.probe().CatalogGroup()) },
			func() { n.Stop(t.Context()) },
		} {
			done := make(chan struct{})
			time.AfterFunc(early, func() { release(); close(done) })
			began := time.Now()
			n.Broker.PublishBatch(t.Context(), []protocol.Publish{newEvent(simTopic, fmt.Sprint("held", i))})
			if took := time.Since(began); took != early {
				t.Errorf("case %d: got a response after %v, want it at the release after %v", i, took, early)
			}
			<-done
		}
	})
}
