package simulation

import (
	"testing"
	"time"
)

func TestTheStatusWarnsWhileANodeRefusesClients(t *testing.T) {
	onSmallVolumes(t, 1, func(c *finiteCluster) {
		c.Stop(0)
		c.adjust = func(cfg *Config) { cfg.Limits.Readers = 1 }
		c.Start(0)
		c.within(time.Minute, "the cluster whole", c.whole)
		for began := time.Now(); time.Since(began) < truthWithin; {
			c.joinRoom("ann")
		}
		warning := "node " + c.name(0) + ": it refuses clients because it has reached --max-readers"
		if !c.statusSays(1, warning) {
			t.Errorf("got %+v, want %q", c.node(1).Status(t.Context()).Health, warning)
		}
		if time.Sleep(truthWithin); c.statusSays(1, warning) {
			t.Error("the warning outlasts the refusals")
		}
	})
}
