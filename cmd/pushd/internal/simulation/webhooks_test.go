package simulation

import (
	"testing"
	"time"
)

// TestAWebhookSurvivesTheDiskOfTheNodeThatMadeTheKey makes a webhook as soon as
// that is possible, and takes the disk of the node that made the key for secrets.
func TestAWebhookSurvivesTheDiskOfTheNodeThatMadeTheKey(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.makeWebhook()
		maker := 0 // the founder, who led the catalog first
		s.Crash(maker)
		s.Wipe(maker)
		s.Start(maker)
		if err := s.publishAt(1, simTopic, "after"); err != nil {
			t.Fatal(err)
		}
		s.within(time.Minute, "the event delivered", func() bool { return s.endpoint.Last(simTopic) == 1 })
	})
}
