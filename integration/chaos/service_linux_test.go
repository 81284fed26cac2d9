//go:build ci

package chaos

import (
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/netns"
	"github.com/pushd/pushd/integration/witness"
)

const truthWithin = 30 * time.Second

// TestServiceSurvivesLastingFaults leaves one outage in place. Clients that never retry must succeed at all other nodes, and
// the status must tell the truth. It closes a peer port, and PUSHD_CHAOS adds all other outages. With PUSHD_CHAOS=long,
// each outlasts the deadline for the truth.
func TestServiceSurvivesLastingFaults(t *testing.T) {
	t.Parallel()
	for i, outage := range (site{}).outages() {
		if !harness.Chaos() && outage.Name != "peer port closed" {
			continue
		}
		t.Run(outage.Name, func(t *testing.T) {
			if netns.Inside(t) {
				s := startSite(t)
				s.serveThrough(s.outages()[i])
			}
		})
	}
}

func (s site) serveThrough(outage nemesis.Outage) {
	struck := s.anyLeader()
	name, spared := s.nodes[struck].Name, outage.Spared(s, struck)
	observer := s.nodes[spared[0]]
	options := s.witnessOptions()
	options.Pause = 200 * time.Millisecond
	service := witness.StartService(options, spared)
	defer service.Stop()
	service.WantProgress()
	s.waitCalm(observer, service)

	s.note("%s: %s", name, outage.Name)
	mend := outage.Strike(s, struck, (struck+1+s.chance.IntN(siteStorage))%len(s.nodes))
	watch := harness.StartWatch()
	truth := func() error { return service.CheckTruth(struck, name, outage.Port) }
	observer.WaitUpTo(harness.SlowWithin, "the truth", truth)
	watch.WantWithin(s.t, truthWithin, "the status told the truth")
	service.WantProgress()
	if harness.LongChaos() {
		<-time.After(truthWithin - watch.Elapsed())
		s.wrong(truth())
		service.WantProgress()
	}

	s.note("mended")
	mend()
	s.waitCalm(observer, service)
	service.WantProgress()
}

// anyLeader draws a partition, and returns the node that leads it.
func (s site) anyLeader() int {
	topic := string(rune('a' + s.chance.IntN(26)))
	s.nodes[0].Store(topic, "0")
	return slices.Index(s.nodes, harness.LeaderOf(s.t, s.nodes, topic))
}

func (s site) waitCalm(observer *harness.Process, service *witness.Service) {
	s.t.Helper()
	observer.WaitUpTo(harness.SlowWithin, "a status without problems or warnings", service.CheckCalm)
}
